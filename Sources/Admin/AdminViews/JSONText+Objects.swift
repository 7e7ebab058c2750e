public import TextFormats

extension JSONText {
    /// A field with one object for each element.
    public mutating func objects<Element>(
        _ key: String, _ elements: [Element], _ write: (Element, inout JSONText) -> Void
    ) {
        array(key) { json in
            for element in elements { json.object { write(element, &$0) } }
        }
    }
}
