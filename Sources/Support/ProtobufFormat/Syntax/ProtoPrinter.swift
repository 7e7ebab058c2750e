internal import SchemaFormat

/// Prints a file in the layout of Confluent's registry. Every byte matters, because the GUID of a schema is
/// a hash of this text, and schemas that were stored by that registry are found by it.
struct ProtoPrinter {
    private var text = ""
    private var depth = 0
    private var isAtLineStart = true
    private var maximumByteCount = Int.max
    private var keepsOptionOrder = false

    /// - Throws: if the text is too large to be parsed again. Indentation can make it much larger.
    static func canonical(_ file: ProtoFile) throws(SchemaError) -> String {
        var printer = ProtoPrinter(maximumByteCount: SchemaLimits.textByteCount)
        printer.write(file)
        guard printer.isFull else { return printer.text }
        throw .beyondLimit("the schema has more than \(SchemaLimits.textByteCount) bytes when it is printed")
    }

    /// Prints the result of `Normalizer`, whose options are in their final order.
    static func normalized(_ file: ProtoFile) -> String {
        var printer = ProtoPrinter(keepsOptionOrder: true)
        printer.write(file)
        return printer.text
    }

    // MARK: Layout

    private var isFull: Bool { text.utf8.count > maximumByteCount }

    private mutating func append(_ words: String) {
        guard !isFull else { return }
        if isAtLineStart { text += String(repeating: "  ", count: depth) }
        text += words
        isAtLineStart = false
    }

    private mutating func endLine(_ words: String = "") {
        append(words + "\n")
        isAtLineStart = true
    }

    /// Writes a line break and then the items, if there are any. The break ends the line of an opening
    /// brace, or else leaves a blank line, which is indented like that brace.
    private mutating func section<Item>(_ items: [Item], indent: Int = 1, _ write: (inout Self, Item) -> Void)
    {
        guard !items.isEmpty else { return }
        endLine()
        depth += indent
        for item in items { write(&self, item) }
        depth -= indent
    }

    /// Writes items with commas between them, each on its own line.
    private mutating func list<Item>(
        _ opening: String, _ items: [Item], _ closing: String, _ write: (inout Self, Item) -> Void
    ) {
        endLine(opening)
        depth += 1
        for (index, item) in items.enumerated() {
            write(&self, item)
            endLine(index == items.count - 1 ? "" : ",")
        }
        depth -= 1
        append(closing)
    }

    /// Writes a list in brackets, which stays on its line if it has one item.
    private mutating func compactList<Item>(_ items: [Item], _ write: (inout Self, Item) -> Void) {
        guard items.count == 1 else { return list("[", items, "]", write) }
        append("[")
        write(&self, items[0])
        append("]")
    }

    // MARK: Declarations

    private mutating func write(_ file: ProtoFile) {
        if let syntax = file.syntax { endLine("syntax = \"\(syntax.rawValue)\";") }
        if !file.package.isEmpty { endLine("package \(file.package);") }
        let imports = ProtoFile.Import.Kind.allCases.flatMap { kind in file.imports.filter { $0.kind == kind }
        }
        section(imports, indent: 0) {
            $0.endLine("\($1.kind.rawValue) \(StringLiteral.quoted(Array($1.path.utf8)));")
        }
        section(file.options, indent: 0) { $0.write(statement: $1) }
        write(typesOf: file.members, indent: 0)
        section(file.members.extends, indent: 0) { $0.write($1) }
        section(file.services, indent: 0) { $0.write($1) }
    }

    private mutating func write(typesOf members: Members, indent: Int) {
        if members.messages.isEmpty, members.enums.isEmpty { return }
        endLine()
        depth += indent
        for message in members.messages {
            append("message \(message.name)")
            write(body: message)
        }
        for declaration in members.enums { write(declaration) }
        depth -= indent
    }

    private mutating func write(body message: MessageDeclaration) {
        append(" {")
        section(message.reserved) { $0.write("reserved", $1, in: ProtobufLimits.fieldNumbers) }
        section(message.options) { $0.write(statement: $1) }
        section(message.fields.withoutGroups) { $0.write($1) }
        section(message.oneofs) { $0.write($1) }
        section(message.fields.groups) { $0.write($1) }
        section(message.extensionRanges) { $0.write("extensions", $1, in: ProtobufLimits.fieldNumbers) }
        section(message.members.extends) { $0.write($1) }
        write(typesOf: message.members, indent: 1)
        endLine("}")
    }

    private mutating func write(_ oneof: OneofDeclaration) {
        append("oneof \(oneof.name) {")
        section(oneof.options) { $0.write(statement: $1) }
        section(oneof.fields.withoutGroups) { $0.write($1) }
        section(oneof.fields.groups) { $0.write($1) }
        endLine("}")
    }

    private mutating func write(_ block: ExtendBlock) {
        append("extend \(block.target) {")
        section(block.fields) { $0.write($1) }
        endLine("}")
    }

    private mutating func write(_ field: FieldDeclaration) {
        if let label = field.label { append(label.rawValue + " ") }
        switch field.content {
        case .named(let type): append("\(type) \(field.name)")
        case .map(let key, let value): append("map<\(key), \(value)> \(field.name)")
        case .group(let body): append("group \(body.name)")
        }
        append(" = \(field.number)")
        var options = field.options
        for last in ["default", "json_name"] where !keepsOptionOrder {
            options = options.filter { !$0.isStandard(last) } + options.filter { $0.isStandard(last) }
        }
        write(bracketed: options)
        if case .group(let body) = field.content { write(body: body) } else { endLine(";") }
    }

    private mutating func write(_ keyword: String, _ statement: RangeStatement, in bounds: ClosedRange<Int>) {
        var items = statement.numbers.map { numbers -> String in
            guard let last = numbers.last else { return String(numbers.first) }
            return "\(numbers.first) to \(last >= bounds.upperBound ? "max" : String(last))"
        }
        items += statement.names.map { StringLiteral.quoted(Array($0.utf8)) }
        append("\(keyword) \(items.joined(separator: ", "))")
        write(bracketed: statement.options)
        endLine(";")
    }

    private mutating func write(_ declaration: EnumDeclaration) {
        endLine("enum \(declaration.name) {")
        depth += 1
        for statement in declaration.reserved { write("reserved", statement, in: ProtobufLimits.enumNumbers) }
        for option in declaration.options { write(statement: option) }
        for constant in declaration.constants {
            append("\(constant.name) = \(constant.number)")
            write(bracketed: constant.options)
            endLine(";")
        }
        depth -= 1
        endLine("}")
    }

    private mutating func write(_ service: ServiceDeclaration) {
        append("service \(service.name) {")
        section(service.options) { $0.write(statement: $1) }
        section(service.methods) { $0.write($1) }
        endLine("}")
    }

    private mutating func write(_ method: ServiceDeclaration.Method) {
        let types = [method.request, method.response].map { $0.isStream ? "stream \($0.type)" : $0.type }
        append("rpc \(method.name) (\(types[0])) returns (\(types[1]))")
        guard !method.options.isEmpty else { return endLine(";") }
        append(" {")
        section(method.options) { $0.write(statement: $1) }
        endLine("};")
    }

    // MARK: Options

    private mutating func write(statement option: Option) {
        append("option ")
        write(option)
        endLine(";")
    }

    private mutating func write(bracketed options: [Option]) {
        guard !options.isEmpty else { return }
        append(" ")
        compactList(options) { $0.write($1) }
    }

    private mutating func write(_ option: Option) {
        append(option.key.inName)
        for key in option.path { append("." + key.inName) }
        append(" = ")
        guard case .list(let items) = option.value else { return write(option.value) }
        compactList(items) { $0.write($1) }
    }

    private mutating func write(_ value: Option.Value) {
        switch value {
        case .string(let bytes): append(StringLiteral.quoted(bytes))
        case .word(let word): append(word)
        case .list(let items): list("[", items, "]") { $0.write($1) }
        case .message(let entries):
            list("{", entries, "}") { printer, entry in
                printer.append(entry.key.inValue + ": ")
                printer.write(entry.value)
            }
        }
    }
}
