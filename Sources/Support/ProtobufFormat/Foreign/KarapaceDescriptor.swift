internal import Base
internal import SchemaFormat

/// What Karapace stores when a client sends a descriptor: the messages, fields and constants, without
/// services, extensions, defaults and most options. Its clients go on sending the whole descriptor.
public enum KarapaceDescriptor {
    /// The options of a file that it keeps, in its order.
    private static let fileOptions = [
        "java_package", "java_outer_classname", "optimize_for", "java_multiple_files", "go_package",
        "cc_generic_services", "java_generic_services", "py_generic_services",
        "java_generate_equals_and_hash",
        "deprecated", "java_string_check_utf8", "cc_enable_arenas", "objc_class_prefix", "csharp_namespace",
        "swift_prefix", "php_class_prefix", "php_namespace", "php_generic_services", "php_metadata_namespace",
        "ruby_package",
    ]
    /// It prints the constants of `optimize_for` as numbers.
    private static let numbers = ["SPEED": "1", "CODE_SIZE": "2", "LITE_RUNTIME": "3"]

    /// The `ProtoOutline` of the stored text; nil for an invalid descriptor.
    public static func outline(of descriptor: String) -> String? {
        guard var file = try? ImportLoader.parse(descriptor) else { return nil }
        let options = file.options
        file.options = fileOptions.compactMap { name in
            options.value(name).map { Option(name, numbers[$0.word ?? ""].map(Option.Value.word) ?? $0) }
        }
        for index in file.imports.indices where file.imports[index].kind == .weak {
            file.imports[index].kind = .plain
        }
        file.services = []
        file.members = reduced(file.members)
        return (try? ProtoPrinter.canonical(file)).map(ProtoOutline.text)
    }

    private static func reduced(_ members: Members) -> Members {
        Members(
            messages: members.messages.map { reduced($0) },
            enums: members.enums.map(reduced))
    }

    private static func reduced(_ message: MessageDeclaration) -> MessageDeclaration {
        func plain(_ field: FieldDeclaration) -> FieldDeclaration {
            FieldDeclaration(
                label: field.label, content: field.content,
                name: field.name, number: field.number)
        }
        let reserved = RangeStatement(
            numbers: message.reserved.flatMap(\.numbers), names: message.reserved.flatMap(\.names))
        return MessageDeclaration(
            name: message.name, fields: message.fields.map(plain),
            oneofs: message.oneofs.map { OneofDeclaration(name: $0.name, fields: $0.fields.map(plain)) },
            reserved: message.reserved.isEmpty ? [] : [reserved],
            members: reduced(message.members))
    }

    private static func reduced(_ declaration: EnumDeclaration) -> EnumDeclaration {
        var constants = declaration.constants
        for index in constants.indices {
            constants[index].options.removeAll { !$0.isStandard("deprecated") || $0.value.word != "true" }
        }
        return EnumDeclaration(name: declaration.name, constants: constants)
    }
}
