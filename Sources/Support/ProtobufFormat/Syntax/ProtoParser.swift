internal import Base
internal import SchemaFormat

/// Parses the text of a .proto file. `Linker` checks what the declarations mean.
struct ProtoParser {
    private enum FieldOwner { case message, oneof, extend }

    private var tokens: Tokens
    private var isProto3 = false
    private var depth = 0
    private var flaw: SchemaError?

    private static let editionsRefusal =
        "Protobuf editions are not supported; use the syntax proto2 or proto3"

    /// - Parameter hasPlaces: false for a text that the user has not seen, whose lines would mean nothing.
    static func parse(_ text: String, hasPlaces: Bool = true) throws(SchemaError) -> ProtoFile {
        var parser = ProtoParser(tokens: try Tokens(text, hasPlaces: hasPlaces))
        return try parser.file()
    }

    static func syntax(named name: String, at place: Place) throws(SchemaError) -> ProtoFile.Syntax {
        if let syntax = ProtoFile.Syntax(rawValue: name) { return syntax }
        try place.check(name != "editions", editionsRefusal)
        throw place.error("the syntax \(quotedText(name)) is neither proto2 nor proto3")
    }

    private mutating func file() throws(SchemaError) -> ProtoFile {
        var file = ProtoFile()
        try tokens.place.check(tokens.text != "edition", Self.editionsRefusal)
        if try tokens.accept("syntax") {
            try tokens.expect("=")
            let place = tokens.place
            file.syntax = try Self.syntax(named: tokens.stringAsText(), at: place)
            isProto3 = file.syntax == .proto3
            try tokens.expect(";")
        }
        while tokens.kind != .end {
            switch tokens.text {
            case ";": try tokens.advance()
            case "package":
                try tokens.place.check(file.package.isEmpty, "the file has a second package")
                file.package = try packageName()
            case "import": file.imports.append(try importStatement())
            case "option": file.options.append(try OptionParser.statement(&tokens))
            case "service": file.services.append(try service())
            case "message", "enum", "extend": try addMember(to: &file.members)
            default: throw tokens.unexpected("a declaration such as \"message\"")
            }
        }
        file.flaw = flaw
        return file
    }

    private mutating func tolerate(_ error: SchemaError) { flaw = flaw ?? error }

    private mutating func packageName() throws(SchemaError) -> String {
        try tokens.expect("package")
        if tokens.text.hasPrefix(".") { throw tokens.unexpected("a name") }
        let name = try tokens.dottedName()
        try tokens.place.checkNesting(Spelling.parts(name).count, of: "packages")
        try tokens.expect(";")
        return name
    }

    private mutating func importStatement() throws(SchemaError) -> ProtoFile.Import {
        let place = tokens.place
        try tokens.expect("import")
        let kind = ProtoFile.Import.Kind(rawValue: "import " + tokens.text) ?? .plain
        if kind != .plain { try tokens.advance() }
        let path = try tokens.stringAsText()
        try tokens.expect(";")
        return ProtoFile.Import(path: path, kind: kind, place: place)
    }

    private mutating func addMember(to members: inout Members) throws(SchemaError) {
        let place = tokens.place
        switch try tokens.advance() {
        case "message": members.messages.append(try message(named: tokens.identifier(), at: place))
        case "enum": members.enums.append(try enumeration(at: place))
        default:
            var block = ExtendBlock(target: try tokens.dottedName(), place: place)
            try tokens.expect("{")
            while try tokens.continuesBlock() { block.fields.append(try field(of: .extend)) }
            members.extends.append(block)
        }
    }

    // MARK: Messages

    private mutating func message(named name: String, at place: Place) throws(SchemaError)
        -> MessageDeclaration
    {
        depth += 1
        defer { depth -= 1 }
        try place.checkNesting(depth, of: "messages")
        var message = MessageDeclaration(name: name, place: place)
        try tokens.expect("{")
        while try tokens.continuesBlock() {
            switch tokens.text {
            case "message", "enum", "extend": try addMember(to: &message.members)
            case "option": message.options.append(try OptionParser.statement(&tokens))
            case "oneof": message.oneofs.append(try oneof())
            case "reserved": message.reserved.append(try ranges(in: ProtobufLimits.fieldNumbers))
            case "extensions":
                try tokens.place.check(!isProto3, "proto3 has no extension ranges")
                message.extensionRanges.append(try ranges(in: ProtobufLimits.fieldNumbers))
            default: message.fields.append(try field(of: .message))
            }
        }
        return message
    }

    private mutating func oneof() throws(SchemaError) -> OneofDeclaration {
        let place = tokens.place
        try tokens.expect("oneof")
        var oneof = OneofDeclaration(name: try tokens.identifier(), place: place)
        try tokens.expect("{")
        while try tokens.continuesBlock() {
            if tokens.text == "option" {
                oneof.options.append(try OptionParser.statement(&tokens))
            } else {
                oneof.fields.append(try field(of: .oneof))
            }
        }
        try place.check(!oneof.fields.isEmpty, "the oneof \(quotedText(oneof.name)) has no fields")
        return oneof
    }

    private mutating func field(of owner: FieldOwner) throws(SchemaError) -> FieldDeclaration {
        let place = tokens.place
        let label = Label(rawValue: tokens.text)
        if label != nil { try tokens.advance() }
        let content = try fieldContent()
        let name = try tokens.identifier()
        try tokens.expect("=")
        var field = FieldDeclaration(
            label: label, content: content, name: name,
            number: try tokens.integer(in: ProtobufLimits.fieldNumbers),
            options: try OptionParser.bracketed(&tokens), place: place)
        try checkLabel(of: field, owner: owner)
        if case .named("group") = content {
            try place.check(!isProto3, "proto3 has no groups")
            try place.check(
                name.utf8.prefix(1).allSatisfy(Spelling.isCapital),
                "the name of the group \(quotedText(name)) must begin with a capital letter")
            field.content = .group(try message(named: name, at: place))
            field.name = name.lowercased()
        } else {
            try tokens.expect(";")
        }
        return field
    }

    private mutating func fieldContent() throws(SchemaError) -> FieldDeclaration.Content {
        let type = try tokens.dottedName()
        guard type == "map", try tokens.accept("<") else { return .named(type) }
        // The entry of a map is a nested message in descriptors.
        try tokens.place.checkNesting(depth + 1, of: "messages")
        let key = try tokens.dottedName()
        try tokens.expect(",")
        let value = try tokens.dottedName()
        try tokens.expect(">")
        return .map(key: key, value: value)
    }

    private func checkLabel(of field: FieldDeclaration, owner: FieldOwner) throws(SchemaError) {
        if case .map = field.content {
            try field.check(owner == .message, "is a map, which cannot be in a oneof or be an extension")
            try field.check(field.label == nil, "is a map, which takes no label")
        } else if owner == .oneof {
            try field.check(field.label == nil, "is in a oneof, where fields take no label")
        } else if isProto3 {
            try field.check(field.label != .required, "is required, which proto3 does not allow")
        } else {
            try field.check(
                field.label != nil,
                "must be optional, required or repeated, unless the file begins with syntax = \"proto3\";")
            try field.check(
                owner != .extend || field.label != .required, "is an extension, which cannot be required")
        }
    }

    private mutating func ranges(in bounds: ClosedRange<Int>) throws(SchemaError) -> RangeStatement {
        var statement = RangeStatement(place: tokens.place)
        let isReserved = try tokens.advance() == "reserved"
        repeat {
            if isReserved, tokens.kind == .string {
                statement.names.append(try tokens.stringAsText())
                continue
            }
            var numbers = RangeStatement.Numbers(first: try tokens.integer(in: bounds))
            if try tokens.accept("to") {
                let maximum = bounds.upperBound
                numbers.last =
                    try tokens.accept("max") ? maximum : tokens.integer(in: numbers.first...maximum)
            }
            statement.numbers.append(numbers)
        } while try tokens.accept(",")
        if !statement.names.isEmpty, !statement.numbers.isEmpty {
            tolerate(statement.place.error("reserved names and numbers need separate statements"))
        }
        if !isReserved { statement.options = try OptionParser.bracketed(&tokens) }
        if !statement.options.isEmpty, statement.numbers.count > ProtobufLimits.rangesWithSameOptions {
            throw statement.place.beyondLimit(
                "more than \(ProtobufLimits.rangesWithSameOptions) extension ranges share their options")
        }
        try tokens.expect(";")
        return statement
    }

    // MARK: Enums and services

    private mutating func enumeration(at place: Place) throws(SchemaError) -> EnumDeclaration {
        var declaration = EnumDeclaration(name: try tokens.identifier(), place: place)
        try tokens.expect("{")
        while try tokens.continuesBlock() {
            switch tokens.text {
            case "option": declaration.options.append(try OptionParser.statement(&tokens))
            case "reserved": declaration.reserved.append(try ranges(in: ProtobufLimits.enumNumbers))
            default:
                let place = tokens.place
                let name = try tokens.identifier()
                try tokens.expect("=")
                let number = try tokens.integer(in: ProtobufLimits.enumNumbers)
                let options = try OptionParser.bracketed(&tokens)
                try tokens.expect(";")
                declaration.constants.append(
                    .init(name: name, number: number, options: options, place: place))
            }
        }
        if let error = DeclarationRules.undeclaredAlias(in: declaration) { tolerate(error) }
        return declaration
    }

    private mutating func service() throws(SchemaError) -> ServiceDeclaration {
        let place = tokens.place
        try tokens.expect("service")
        var service = ServiceDeclaration(name: try tokens.identifier(), place: place)
        try tokens.expect("{")
        while try tokens.continuesBlock() {
            if tokens.text == "option" {
                service.options.append(try OptionParser.statement(&tokens))
            } else {
                service.methods.append(try method())
            }
        }
        return service
    }

    private mutating func method() throws(SchemaError) -> ServiceDeclaration.Method {
        let place = tokens.place
        try tokens.expect("rpc")
        let name = try tokens.identifier()
        let request = try argument()
        try tokens.expect("returns")
        var method = ServiceDeclaration.Method(
            name: name, request: request, response: try argument(), place: place)
        if try tokens.accept("{") {
            while try tokens.continuesBlock() { method.options.append(try OptionParser.statement(&tokens)) }
        } else {
            try tokens.expect(";")
        }
        return method
    }

    private mutating func argument() throws(SchemaError) -> ServiceDeclaration.Argument {
        try tokens.expect("(")
        let isStream = try tokens.accept("stream")
        let type = try tokens.dottedName()
        try tokens.expect(")")
        return ServiceDeclaration.Argument(type: type, isStream: isStream)
    }
}

extension FieldDeclaration {
    /// - Parameter fault: the rest of a clause that begins with the field's name.
    func error(_ fault: String) -> SchemaError { place.error("the field \(quotedText(name)) \(fault)") }

    func check(_ condition: Bool, _ fault: @autoclosure () -> String) throws(SchemaError) {
        if !condition { throw error(fault()) }
    }
}
