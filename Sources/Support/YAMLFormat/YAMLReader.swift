internal import Base
internal import CYAML
internal import Names
internal import TextFormats

/// Builds documents from the events of libyaml. Its own loader has no limits for depth and aliases.
public struct YAMLReader {
    /// Far more than any file of dmq needs. Values are freed by recursion.
    public static let maximumDepth = 32
    /// For all values with their aliases expanded, each counted as its bytes plus `nodeWeight`.
    public static let maximumWeight = 64 << 20
    private static let nodeWeight = 16
    /// libyaml compares each `%TAG` directive with all earlier ones, and copies it into each of its tags.
    private static let maximumDirectiveByteCount = 1024

    /// A list or a mapping that has not ended yet.
    private struct Collection {
        let isMapping: Bool
        let line: Int
        let anchor: String?
        let weightBefore: Int
        var depth = 1
        /// Keys and values alternate in a mapping.
        var items: [YAMLNode] = []
    }

    private var documents: [YAMLNode] = []
    private var open: [Collection] = []
    private var anchors: NameDictionary<(node: YAMLNode, weight: Int, depth: Int)> = [:]
    private var weight = 0

    /// Reads text in UTF-8 or UTF-16.
    /// - Parameter limit: the text after so many documents is not read.
    public static func documents(in bytes: [UInt8], limit: Int = .max) throws(YAMLError) -> [YAMLNode] {
        let text = TextEncoding.utf8(bytes)
        if text.isEmpty { return [] }
        try checkDirectives(in: text)
        // The parser keeps a pointer to itself, so it must not move.
        let parser = UnsafeMutablePointer<yaml_parser_t>.allocate(capacity: 1)
        defer { parser.deallocate() }
        guard yaml_parser_initialize(parser) == 1 else {
            throw YAMLError(line: 1, problem: "libyaml has no memory")
        }
        defer { yaml_parser_delete(parser) }
        return try text.withUnsafeBufferPointer { input throws(YAMLError) in
            yaml_parser_set_input_string(parser, input.baseAddress, input.count)
            var reader = YAMLReader()
            while reader.documents.count < limit {
                var event = yaml_event_t()
                guard yaml_parser_parse(parser, &event) == 1 else { throw error(of: parser.pointee, text) }
                defer { yaml_event_delete(&event) }
                if event.type == YAML_STREAM_END_EVENT { break }
                try reader.takeEvent(event)
            }
            return reader.documents
        }
    }

    private static func checkDirectives(in text: [UInt8]) throws(YAMLError) {
        var byteCount = 0
        // The last bytes of all that libyaml takes for a line end: LF, CR, NEL, LS and PS.
        let lineEnds: [UInt8] = [0x0A, 0x0D, 0x85, 0xA8, 0xA9]
        for start in text.indices where text[start] == UInt8(ascii: "%") {
            guard start == 0 || lineEnds.contains(text[start - 1]), text[start...].starts(with: "%TAG".utf8)
            else { continue }
            byteCount += text[start...].prefix { $0 != 0x0A && $0 != 0x0D }.count
            if byteCount <= maximumDirectiveByteCount { continue }
            throw YAMLError(
                line: text[..<start].count { $0 == 0x0A } + 1,
                problem: "the %TAG directives take more than \(maximumDirectiveByteCount) bytes")
        }
    }

    /// Finds a space that YAML takes for a letter, as in text from a web page: in the indentation, after the
    /// dash of a list, or around the colon of a key. It explains why a text could not be read.
    public static func misleadingSpace(in bytes: [UInt8], upToLine last: Int = .max) -> YAMLError? {
        let lines = TextEncoding.utf8(bytes).split(separator: 0x0A, omittingEmptySubsequences: false)
        for (index, line) in lines.prefix(last).enumerated() where line.contains(where: { $0 >= 0x80 }) {
            let rest = String(decoding: line, as: UTF8.self).unicodeScalars.drop { $0 == " " || $0 == "-" }
            if rest.first == "#" { continue }
            let afterKey = rest.drop { $0 != ":" }.dropFirst().prefix {
                $0.isSpace || "|>-+".unicodeScalars.contains($0)
            }
            guard let space = (Array(rest.prefix(1)) + afterKey).first(where: { $0.isSpace && !$0.isASCII })
            else { continue }
            let code = "U+" + Hexadecimal.padded(UInt16(space.value), uppercase: true)
            let name = space == "\u{A0}" || space == "\u{202F}" ? "a non-breaking space" : "a special space"
            return YAMLError(
                line: index + 1, problem: "\(name) (\(code)) stands where YAML needs an ordinary one")
        }
        return nil
    }

    private static func error(of parser: yaml_parser_t, _ text: [UInt8]) -> YAMLError {
        var problem = parser.problem.map { String(cString: $0) } ?? "this is not YAML"
        let lineEnd = UInt8(ascii: "\n")
        if parser.error == YAML_READER_ERROR {
            let line = text.prefix(parser.problem_offset).count { $0 == lineEnd } + 1
            return YAMLError(line: line, problem: problem + "; save the file as text in UTF-8")
        }
        let index = parser.problem_mark.line
        if let cause = misleadingSpace(in: text, upToLine: index + 1) { return cause }
        let lines = text.split(separator: lineEnd, maxSplits: index + 1, omittingEmptySubsequences: false)
        let indentation = lines.dropFirst(index).first?.prefix { $0 <= UInt8(ascii: " ") }
        if indentation?.contains(UInt8(ascii: "\t")) == true {
            problem += "; indent with spaces, not with tabs"
        } else if lines.dropFirst(index).first?.starts(with: "```".utf8) == true {
            problem += "; remove the lines with ``` around the text"
        } else if let context = parser.context, parser.context_mark.line != index {
            problem += " (\(String(cString: context)) that begins in line \(parser.context_mark.line + 1))"
        } else if let context = parser.context, String(cString: context).hasSuffix("an alias") {
            problem += "; put a value that begins with * in quotes"
        }
        return YAMLError(line: index + 1, problem: problem)
    }

    private mutating func takeEvent(_ event: yaml_event_t) throws(YAMLError) {
        func name(_ text: UnsafeMutablePointer<UInt8>?) -> String? { text.map { String(cString: $0) } }

        let line = event.start_mark.line + 1
        switch event.type {
        case YAML_SCALAR_EVENT:
            let scalar = event.data.scalar
            let bytes = UnsafeBufferPointer(start: scalar.value, count: scalar.length)
            let text = String(decoding: bytes, as: UTF8.self)
            let isNull =
                scalar.style == YAML_PLAIN_SCALAR_STYLE && scalar.tag == nil
                && (text.isEmpty || text == "~" || text == "null")
            let node = YAMLNode(
                content: isNull ? .null(isWritten: !text.isEmpty) : .text(text),
                line: line + (scalar.style == YAML_LITERAL_SCALAR_STYLE ? 1 : 0))
            try addWeight(Self.nodeWeight + bytes.count, line)
            if let anchor = name(scalar.anchor) { anchors[anchor] = (node, Self.nodeWeight + bytes.count, 0) }
            append(node, depth: 0)
        case YAML_ALIAS_EVENT:
            // The name is not shown: it may be a password that begins with an asterisk.
            guard let found = name(event.data.alias.anchor).flatMap({ anchors[$0] }) else {
                throw YAMLError(
                    line: line, problem: "an alias has no anchor; put a value that begins with * in quotes")
            }
            try checkDepth(adding: found.depth, line)
            try addWeight(found.weight, line)
            append(found.node, depth: found.depth)
        case YAML_SEQUENCE_START_EVENT, YAML_MAPPING_START_EVENT:
            let isMapping = event.type == YAML_MAPPING_START_EVENT
            let anchor = name(isMapping ? event.data.mapping_start.anchor : event.data.sequence_start.anchor)
            try checkDepth(adding: 1, line)
            open.append(Collection(isMapping: isMapping, line: line, anchor: anchor, weightBefore: weight))
            try addWeight(Self.nodeWeight, line)
        case YAML_SEQUENCE_END_EVENT, YAML_MAPPING_END_EVENT:
            let ended = open.removeLast()
            let node = YAMLNode(
                content: ended.isMapping ? .mapping(try Self.entries(ended.items)) : .list(ended.items),
                line: ended.line)
            if let anchor = ended.anchor {
                anchors[anchor] = (node, weight - ended.weightBefore, ended.depth)
            }
            append(node, depth: ended.depth)
        case YAML_DOCUMENT_END_EVENT: anchors = [:]
        default: break
        }
    }

    private mutating func append(_ node: YAMLNode, depth: Int) {
        guard let last = open.indices.last else { return documents.append(node) }
        open[last].items.append(node)
        open[last].depth = max(open[last].depth, depth + 1)
    }

    private func checkDepth(adding depth: Int, _ line: Int) throws(YAMLError) {
        if open.count + depth <= Self.maximumDepth { return }
        throw YAMLError(line: line, problem: "values are nested more than \(Self.maximumDepth) levels deep")
    }

    private mutating func addWeight(_ added: Int, _ line: Int) throws(YAMLError) {
        weight += added
        if weight <= Self.maximumWeight { return }
        throw YAMLError(
            line: line,
            problem: "with their aliases, the values take more than \(Self.maximumWeight >> 20) MiB")
    }

    /// The key `<<` adds the entries of other mappings, unless this one has their keys.
    private static func entries(_ items: [YAMLNode]) throws(YAMLError) -> [YAMLNode.Entry] {
        var (entries, merged) = ([YAMLNode.Entry](), [YAMLNode]())
        var lines: NameDictionary<Int> = [:]
        for index in stride(from: 0, to: items.count, by: 2) {
            let (line, value) = (items[index].line, items[index + 1])
            guard case .text(let key) = items[index].content else {
                throw YAMLError(line: line, problem: "a key must be a single value that is not empty")
            }
            if let earlier = lines.updateValue(line, forKey: key) {
                throw YAMLError(line: line, problem: "\(quotedText(key)) is already set in line \(earlier)")
            }
            if key != "<<" {
                entries.append(YAMLNode.Entry(key: key, line: line, value: value))
            } else if case .list(let several) = value.content {
                merged = several
            } else {
                merged = [value]
            }
        }
        for node in merged {
            guard case .mapping(let others) = node.content else {
                throw YAMLError(line: node.line, problem: "only mappings can be merged with <<")
            }
            entries += others.filter { lines.updateValue($0.line, forKey: $0.key) == nil }
        }
        return entries
    }
}
