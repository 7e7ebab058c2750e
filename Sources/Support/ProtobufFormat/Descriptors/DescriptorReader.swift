internal import Base
internal import SchemaFormat
internal import TextFormats

/// Turns a `FileDescriptorProto` into declarations. It decodes the descriptor like any record, and checks
/// only what printing relies on: the parser checks the printed text.
struct DescriptorReader {
    private let isProto3: Bool

    static func read(_ bytes: [UInt8]) throws(SchemaError) -> ProtoFile {
        let descriptor = try decoded(bytes)
        var file = ProtoFile()
        if let name = descriptor["syntax"]?.text, !name.isEmpty {
            file.syntax = try ProtoParser.syntax(named: name, at: .unknown)
        }
        if descriptor["package"]?.text?.isEmpty == false {
            file.package = try descriptor.dottedName("package")
        }
        file.imports = descriptor.list("dependency").compactMap(\.text).map { .init(path: $0, kind: .plain) }
        for (key, kind) in [
            ("weak_dependency", ProtoFile.Import.Kind.weak), ("public_dependency", .exported),
        ] {
            for index in descriptor.list(key).compactMap(\.integer).map({ Int($0) }) {
                guard file.imports.indices.contains(index) else {
                    throw .invalidSchema("the descriptor has no import \(index) for its \(key)")
                }
                file.imports[index].kind = kind
            }
        }
        file.options = descriptor.options(.file)
        let reader = DescriptorReader(isProto3: file.syntax == .proto3)
        file.members = try reader.contents(of: descriptor, messageKey: "message_type").members
        file.services = try descriptor.list("service").map(reader.service)
        return file
    }

    private static func decoded(_ bytes: [UInt8]) throws(SchemaError) -> OrderedJSON {
        do {
            var json = JSONText()
            let decoder = RecordDecoder(pool: BuiltInFiles.descriptorTypes, bytes: bytes)
            try decoder.decode(BuiltInFiles.descriptorType("FileDescriptorProto"), from: 0, into: &json)
            // Each level of messages can take an array and an object.
            return try OrderedJSON.parse(json.bytes, maximumDepth: 2 * (SchemaLimits.depth + 1))
        } catch {
            throw .invalidSchema("the schema looks like Base64, but is no file descriptor: \(error)")
        }
    }

    /// Reads the members and fields of a file or message. Groups take their bodies out of the members.
    private func contents(of descriptor: OrderedJSON, messageKey: String) throws(SchemaError)
        -> (members: Members, fields: [FieldDeclaration])
    {
        let messages = try descriptor.list(messageKey).map(message)
        let groups = (descriptor.list("field") + descriptor.list("extension")).filter {
            $0.constant("type") == "group"
        }
        let groupNames = NameSet(groups.compactMap { Spelling.parts($0["type_name"]?.text ?? "").last })
        // A body before another message stays where it is, or that message would get another index.
        let last = messages.lastIndex { !$0.isMapEntry && !groupNames.contains($0.name) } ?? -1
        let movable = messages[(last + 1)...]
        var unused = NameDictionary(movable.map { ($0.name, $0) }) { $1 }
        var fields: [FieldDeclaration] = []
        for item in descriptor.list("field") { fields.append(try field(item, bodies: &unused)) }
        var members = Members(enums: try descriptor.list("enum_type").map(enumeration))
        for same in descriptor.list("extension").grouped(by: { $0["extendee"]?.text ?? "" }) {
            var block = ExtendBlock(target: try same[0].dottedName("extendee"))
            for item in same { block.fields.append(try field(item, bodies: &unused)) }
            members.extends.append(block)
        }
        members.messages = Array(messages[..<movable.startIndex]) + movable.filter { unused[$0.name] != nil }
        return (members, fields)
    }

    private func message(_ descriptor: OrderedJSON) throws(SchemaError) -> MessageDeclaration {
        let (members, fields) = try contents(of: descriptor, messageKey: "nested_type")
        var message = MessageDeclaration(
            name: try descriptor.name(), options: descriptor.options(.message),
            reserved: reserved(descriptor, includesEnd: false),
            extensionRanges: descriptor.list("extension_range").map { range($0, includesEnd: false) },
            members: members)
        for oneof in descriptor.list("oneof_decl") {
            message.oneofs.append(OneofDeclaration(name: try oneof.name()))
        }
        for (item, var field) in zip(descriptor.list("field"), fields) {
            guard item["oneof_index"] != nil, !item.flag("proto3_optional") else {
                message.fields.append(field)
                continue
            }
            let index = item.number("oneof_index")
            try field.check(message.oneofs.indices.contains(index), "is in a oneof that does not exist")
            if field.label == .optional { field.label = nil }
            message.oneofs[index].fields.append(field)
        }
        // The oneofs of proto3's optional fields have stayed empty.
        message.oneofs.removeAll { $0.fields.isEmpty }
        return message
    }

    private func field(_ descriptor: OrderedJSON, bodies: inout NameDictionary<MessageDeclaration>)
        throws(SchemaError) -> FieldDeclaration
    {
        let kind = descriptor.constant("type") ?? ""
        let scalar = ScalarType(rawValue: kind)
        let type = scalar == nil ? try descriptor.dottedName("type_name") : kind
        var field = FieldDeclaration(
            label: descriptor.constant("label").flatMap(Label.init) ?? .optional, content: .named(type),
            name: try descriptor.name(), number: descriptor.number("number"),
            options: descriptor.options(.field))
        if isProto3, field.label == .optional, !descriptor.flag("proto3_optional") { field.label = nil }
        if kind == "group" {
            if let name = Spelling.parts(type).last, let body = bodies.removeValue(forKey: name) {
                field.content = .group(body)
            } else {
                field.options.append(.delimited)
            }
        }
        // Confluent's registry ignores defaults in descriptors of proto3 instead of refusing them.
        if !isProto3, let text = descriptor["default_value"]?.text {
            guard let value = defaultValue(text, of: scalar) else {
                throw field.error("has an invalid default")
            }
            field.options.append(Option("default", value))
        }
        if let name = descriptor["json_name"]?.text {
            field.options.append(Option("json_name", .string(Array(name.utf8))))
        }
        return field
    }

    private func defaultValue(_ text: String, of type: ScalarType?) -> Option.Value? {
        switch type {
        case .string: .string(Array(text.utf8))
        case .bytes: StringLiteral.unescaped(ArraySlice(text.utf8)).map(Option.Value.string)
        default:
            text.utf8.allSatisfy { Spelling.isNamePart($0) || "+-.".utf8.contains($0) } ? .word(text) : nil
        }
    }

    private func reserved(_ descriptor: OrderedJSON, includesEnd: Bool) -> [RangeStatement] {
        let names = descriptor.list("reserved_name").compactMap(\.text).map { RangeStatement(names: [$0]) }
        return descriptor.list("reserved_range").map { range($0, includesEnd: includesEnd) } + names
    }

    private func range(_ descriptor: OrderedJSON, includesEnd: Bool) -> RangeStatement {
        let (first, last) = (descriptor.number("start"), descriptor.number("end") - (includesEnd ? 0 : 1))
        let numbers = RangeStatement.Numbers(first: first, last: last == first ? nil : last)
        return RangeStatement(numbers: [numbers], options: descriptor.options(.extensionRange))
    }

    private func enumeration(_ descriptor: OrderedJSON) throws(SchemaError) -> EnumDeclaration {
        var declaration = EnumDeclaration(
            name: try descriptor.name(), options: descriptor.options(.enumeration),
            reserved: reserved(descriptor, includesEnd: true))
        for item in descriptor.list("value") {
            declaration.constants.append(
                .init(name: try item.name(), number: item.number("number"), options: item.options(.constant)))
        }
        return declaration
    }

    private func service(_ descriptor: OrderedJSON) throws(SchemaError) -> ServiceDeclaration {
        var service = ServiceDeclaration(name: try descriptor.name(), options: descriptor.options(.service))
        for item in descriptor.list("method") {
            let method = try ServiceDeclaration.Method(
                name: item.name(),
                request: .init(type: item.dottedName("input_type"), isStream: item.flag("client_streaming")),
                response: .init(
                    type: item.dottedName("output_type"), isStream: item.flag("server_streaming")),
                options: item.options(.method))
            service.methods.append(method)
        }
        return service
    }
}

extension OrderedJSON {
    fileprivate func list(_ key: String) -> [OrderedJSON] { self[key]?.array ?? [] }

    fileprivate func number(_ key: String) -> Int { Int(self[key]?.integer ?? 0) }

    fileprivate func flag(_ key: String) -> Bool { self[key]?.boolean == true }

    /// Turns `LABEL_REPEATED` under the key `label` into `repeated`.
    fileprivate func constant(_ key: String) -> String? {
        self[key]?.text?.dropFirst(key.count + 1).lowercased()
    }

    fileprivate func options(_ kind: DescriptorOptions) -> [Option] { self["options"].map(kind.read) ?? [] }

    fileprivate func name() throws(SchemaError) -> String {
        let name = self["name"]?.text ?? ""
        if Spelling.isIdentifier(name) { return name }
        throw .invalidSchema("the descriptor has the invalid name \(quotedText(name))")
    }

    fileprivate func dottedName(_ key: String) throws(SchemaError) -> String {
        let name = self[key]?.text ?? ""
        if !name.isEmpty, !name.hasSuffix("."),
            Spelling.parts(name).joined().utf8.allSatisfy(Spelling.isWordPart)
        {
            return name
        }
        let owner = quotedText(self["name"]?.text ?? "")
        throw .invalidSchema("the descriptor of \(owner) has the invalid \(key) \(quotedText(name))")
    }
}
