import RecordFormat

/// Turns a line of `kafka-console-producer` into a record: optional headers, an optional key, and the value.
struct LineParser {
    typealias Fields = (key: [UInt8]?, value: [UInt8]?, headers: [RecordHeader])

    /// Nil if lines have no key, like the delimiter if they have no headers.
    private let keySeparator: [UInt8]?
    private let headersDelimiter: [UInt8]?
    private let headersSeparator: Regex<AnyRegexOutput>
    private let headerKeySeparator: [UInt8]
    private let nullMarker: [UInt8]?
    private let ignoresErrors: Bool

    init(_ properties: ToolProperties) throws(ToolError) {
        let key = properties.bytes("key.separator", default: "\t")
        let delimiter = properties.bytes("headers.delimiter", default: "\t")
        let separator = properties.values["headers.separator"] ?? ","
        guard let expression = try? Regex(separator) else {
            throw .usage("headers.separator is not a regular expression")
        }
        keySeparator = properties.flag("parse.key") == true ? key : nil
        headersDelimiter = properties.flag("parse.headers") == true ? delimiter : nil
        headersSeparator = expression
        headerKeySeparator = properties.bytes("headers.key.separator", default: ":")
        nullMarker = properties.values["null.marker"].map { Array($0.utf8) }
        ignoresErrors = properties.flag("ignore.error") == true
        let marks = [delimiter, Array(separator.utf8), headerKeySeparator, nullMarker]
        if Set(marks).count < marks.count || key == nullMarker {
            throw .usage("null.marker and the separators must differ from each other")
        }
    }

    func parse(_ line: [UInt8], number: Int) throws -> Fields {
        /// Removes a field and its separator from the beginning of `rest`.
        func cut(_ rest: inout [UInt8], at separator: [UInt8]?, _ name: String) throws -> [UInt8]? {
            guard let separator else { return nil }
            guard let place = rest.firstRange(of: separator) else {
                if ignoresErrors { return nil }
                let text = String(decoding: line, as: UTF8.self)
                throw ToolError.failed("No \(name) found on line number \(number): '\(text)'")
            }
            defer { rest.removeFirst(place.upperBound) }
            return Array(rest[..<place.lowerBound])
        }
        var rest = line
        var headers: [RecordHeader] = []
        if let block = nullable(try cut(&rest, at: headersDelimiter, "headers delimiter")) {
            for pair in String(decoding: block, as: UTF8.self).split(separator: headersSeparator) {
                var value = Array(pair.utf8)
                let name = try cut(&value, at: headerKeySeparator, "header key separator")
                if let name, name == nullMarker {
                    throw ToolError.failed("a header on line \(number) has null.marker as its key")
                }
                headers.append(RecordHeader(key: name ?? value, value: name == nil ? nil : nullable(value)))
            }
        }
        let key = try cut(&rest, at: keySeparator, "key separator")
        return (nullable(key), nullable(rest), headers)
    }

    private func nullable(_ field: [UInt8]?) -> [UInt8]? { field == nullMarker ? nil : field }
}
