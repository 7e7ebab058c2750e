/// A URI reference (RFC 3986). It is only a name: nothing is ever loaded from it.
struct Address {
    // These four parts keep their delimiters, so that an absent part is an empty one.
    private var scheme = ""
    private var authority = ""
    private(set) var path: String
    private var query: String
    let fragment: String

    init(_ text: String) {
        var rest = text.utf8[...]
        func takePart(skipping count: Int = 0, before delimiters: String) -> String {
            let end = rest.dropFirst(count).firstIndex(where: delimiters.utf8.contains) ?? rest.endIndex
            defer { rest = rest[end...] }
            return String(decoding: rest[..<end], as: UTF8.self)
        }
        if rest.first(where: ":/?#".utf8.contains) == UInt8(ascii: ":") {
            scheme = takePart(before: ":").lowercased() + ":"
            rest.removeFirst()
        }
        if rest.starts(with: "//".utf8) { authority = takePart(skipping: 2, before: "/?#") }
        path = takePart(before: "?#")
        query = takePart(before: "#")
        fragment = String(decoding: rest.dropFirst(), as: UTF8.self)
    }

    /// The address without its fragment.
    var document: String { "\(scheme)\(authority)\(path)\(query)" }

    var isOfSpecification: Bool { authority == "//json-schema.org" }

    func resolved(against base: Address) -> Address {
        var result = self
        if scheme.isEmpty { result.scheme = base.scheme }
        if scheme.isEmpty && authority.isEmpty {
            result.authority = base.authority
            if path.isEmpty {
                result.path = base.path
                if query.isEmpty { result.query = base.query }
            } else if !path.hasPrefix("/") {
                result.path = base.directory + path
            }
        }
        result.removeDotSegments()
        return result
    }

    private var directory: String {
        guard let slash = path.lastIndex(of: "/") else { return authority.isEmpty ? "" : "/" }
        return String(path[...slash])
    }

    private mutating func removeDotSegments() {
        let segments = path.split(separator: "/", omittingEmptySubsequences: false)
        var kept: [Substring] = []
        for segment in segments where segment != "." {
            // A relative path keeps its leading dots: ../a.json and a.json can name different references.
            if segment != ".." || kept.isEmpty || kept.last == ".." {
                kept.append(segment)
            } else if kept != [""] {
                kept.removeLast()
            }
        }
        if segments.last == "." || segments.last == ".." { kept.append("") }
        path = kept.joined(separator: "/")
    }
}
