internal import Base
internal import ProtobufWire

/// Encodes a linked file as a `FileDescriptorProto`.
struct DescriptorWriter {
    let pool: TypePool
    let scope: Int
    let isProto3: Bool

    func encoded(_ file: ProtoFile) -> [UInt8] {
        var part = DescriptorPart("FileDescriptorProto")
        // A schema has no file name. Clients replace this one, which is also Confluent's.
        part.set("name", text: "default")
        if !file.package.isEmpty { part.set("package", text: file.package) }
        for (index, statement) in file.distinctImports.enumerated() {
            part.set("dependency", text: statement.path)
            if statement.kind == .exported { part.set("public_dependency", integer: index) }
            if statement.kind == .weak { part.set("weak_dependency", integer: index) }
        }
        part.add("message_type", file.members.allMessages().map(message))
        add(file.members, to: &part)
        part.add("service", file.services.map(service))
        part.set(file.options, of: .file)
        part.set("syntax", text: file.syntax?.rawValue)
        return part.bytes
    }

    private func absoluteName(_ name: String) -> String {
        pool.absoluteName(of: pool.symbols.linkedType(named: name, from: scope))
    }

    private func add(_ members: Members, to part: inout DescriptorPart) {
        part.add("enum_type", members.enums.map(enumeration))
        for block in members.extends {
            let target = absoluteName(block.target)
            part.add("extension", block.fields.map { field($0, extending: target) })
        }
    }

    private func message(_ message: MessageDeclaration) -> DescriptorPart {
        let inner = Self(
            pool: pool, scope: pool.symbols.declared(message.name, in: scope), isProto3: isProto3)
        var part = DescriptorPart("DescriptorProto", name: message.name)
        var oneofs = message.oneofs.map(\.name)
        var taken = NameSet(pool.symbols[inner.scope].children.keys)
        for (field, var oneof) in message.allFields {
            if isProto3, field.label == .optional {
                // Such a field has a oneof of its own, which is named as protoc does it.
                var name = field.name.hasPrefix("_") ? field.name : "_" + field.name
                while !taken.insert(name).inserted { name = "X" + name }
                oneof = oneofs.count
                oneofs.append(name)
            }
            part.add("field", [inner.field(field, oneof: oneof)])
        }
        part.add("nested_type", message.nestedMessages.map(inner.message))
        inner.add(message.members, to: &part)
        part.add("extension_range", ranges(message.extensionRanges, includesEnd: false))
        part.set(message.options, of: .message)
        part.add("oneof_decl", oneofs.map { DescriptorPart("OneofDescriptorProto", name: $0) })
        part.add("reserved_range", ranges(message.reserved, includesEnd: false))
        for name in message.reserved.flatMap(\.names) { part.set("reserved_name", text: name) }
        return part
    }

    private func field(_ field: FieldDeclaration, oneof: Int? = nil, extending target: String? = nil)
        -> DescriptorPart
    {
        var part = DescriptorPart("FieldDescriptorProto", name: field.name)
        part.set("extendee", text: target)
        part.set("number", integer: field.number)
        let label: Label = field.isRepeated ? .repeated : field.label ?? .optional
        part.set("label", constant: label.rawValue)
        let type = pool.symbols.linkedType(named: field.typeName, from: scope)
        if case .scalar(let scalar) = type {
            part.set("type", constant: scalar.rawValue)
        } else {
            part.set(
                "type", constant: field.isEncodedAsGroup ? "group" : type.message == nil ? "enum" : "message")
            part.set("type_name", text: pool.absoluteName(of: type))
        }
        switch field.options.value("default") {
        case .string(let bytes) where type == .scalar(.bytes):
            part.set("default_value", text: StringLiteral.escaped(bytes, keepsUnicode: false))
        case .word(let word):
            let isInteger = type != .scalar(.bytes) && Spelling.integer(word) != nil
            part.set("default_value", text: isInteger ? Spelling.normalizedNumber(word) : word)
        case let value: part.set("default_value", text: value?.text)
        }
        part.set(field.options, of: .field)
        part.set("oneof_index", integer: oneof)
        part.set("json_name", text: field.jsonName)
        if isProto3, field.label == .optional { part.set("proto3_optional", integer: 1) }
        return part
    }

    /// Reserved ranges have the same field numbers as extension ranges, but no options.
    private func ranges(_ statements: [RangeStatement], includesEnd: Bool) -> [DescriptorPart] {
        statements.flatMap { statement in
            statement.numbers.map { numbers in
                var part = DescriptorPart("DescriptorProto.ExtensionRange")
                part.set("start", integer: numbers.first)
                part.set("end", integer: (numbers.last ?? numbers.first) + (includesEnd ? 0 : 1))
                part.set(statement.options, of: .extensionRange)
                return part
            }
        }
    }

    private func enumeration(_ declaration: EnumDeclaration) -> DescriptorPart {
        var part = DescriptorPart("EnumDescriptorProto", name: declaration.name)
        var constants = declaration.constants
        // Libraries insist on the zero's place, which normalizing may have given to a negative constant.
        if isProto3, let zero = declaration.leadingZero {
            constants.insert(constants.remove(at: zero), at: 0)
        }
        for constant in constants {
            var value = DescriptorPart("EnumValueDescriptorProto", name: constant.name)
            value.set("number", integer: constant.number)
            value.set(constant.options, of: .constant)
            part.add("value", [value])
        }
        part.set(declaration.options, of: .enumeration)
        part.add("reserved_range", ranges(declaration.reserved, includesEnd: true))
        for name in declaration.reserved.flatMap(\.names) { part.set("reserved_name", text: name) }
        return part
    }

    private func service(_ service: ServiceDeclaration) -> DescriptorPart {
        var part = DescriptorPart("ServiceDescriptorProto", name: service.name)
        for method in service.methods {
            var item = DescriptorPart("MethodDescriptorProto", name: method.name)
            item.set("input_type", text: absoluteName(method.request.type))
            item.set("output_type", text: absoluteName(method.response.type))
            item.set(method.options, of: .method)
            if method.request.isStream { item.set("client_streaming", integer: 1) }
            if method.response.isStream { item.set("server_streaming", integer: 1) }
            part.add("method", [item])
        }
        part.set(service.options, of: .service)
        return part
    }
}

/// A message of descriptor.proto, whose fields are written by their names. Nil leaves a field out.
private struct DescriptorPart {
    private let type: Int
    private var writer = ProtobufWriter()

    init(_ typeName: String, name: String? = nil) {
        type = BuiltInFiles.descriptorType(typeName)
        if let name { set("name", text: name) }
    }

    var bytes: [UInt8] { writer.bytes }

    mutating func set(_ name: String, text: String?) { writer.write(field(name).number, text: text) }

    mutating func set(_ name: String, integer: Int?) { writer.write(field(name).number, integer: integer) }

    /// Writes `LABEL_REPEATED` for the name `label` and the constant `repeated`.
    mutating func set(_ name: String, constant: String) {
        guard case .enumeration(let index) = field(name).type,
            let number = BuiltInFiles.descriptorTypes.enums[index].numbers["\(name)_\(constant)".uppercased()]
        else { invariantFailed("descriptor.proto has no \(name) \(constant)") }
        set(name, integer: Int(number))
    }

    mutating func set(_ options: [Option], of kind: DescriptorOptions) {
        let encoded = kind.encoded(options)
        if !encoded.isEmpty { writer.write(field("options").number, bytes: encoded) }
    }

    mutating func add(_ name: String, _ parts: [DescriptorPart]) {
        for part in parts { writer.write(field(name).number, bytes: part.bytes) }
    }

    private func field(_ name: String) -> Field {
        guard let field = BuiltInFiles.descriptorTypes.messages[type].field(named: name) else {
            invariantFailed("descriptor.proto has no field \(name)")
        }
        return field
    }
}
