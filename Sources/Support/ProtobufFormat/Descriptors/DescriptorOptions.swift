internal import ProtobufWire
internal import TextFormats

/// The options of each kind of declaration, as descriptors hold them.
///
/// Only standard options and those of `confluent/meta.proto` pass between texts and descriptors, as in
/// Confluent's registry. With more of them, a client's descriptor would not match the text stored there.
enum DescriptorOptions: String {
    case file = "FileOptions"
    case message = "MessageOptions"
    case field = "FieldOptions"
    case extensionRange = "ExtensionRangeOptions"
    case enumeration = "EnumOptions"
    case constant = "EnumValueOptions"
    case service = "ServiceOptions"
    case method = "MethodOptions"

    private var pool: TypePool { BuiltInFiles.descriptorTypes }

    /// The options that pass, in the order in which they are printed.
    private var names: [String] {
        switch self {
        case .file:
            [
                "java_package", "java_outer_classname", "java_multiple_files",
                "java_generate_equals_and_hash",
                "java_string_check_utf8", "optimize_for", "go_package", "cc_generic_services",
                "java_generic_services", "py_generic_services", "deprecated", "cc_enable_arenas",
                "objc_class_prefix", "csharp_namespace", "swift_prefix", "php_class_prefix", "php_namespace",
                "php_metadata_namespace", "ruby_package", "[confluent.file_meta]",
            ]
        case .message:
            [
                "message_set_wire_format", "no_standard_descriptor_accessor", "deprecated", "map_entry",
                "[confluent.message_meta]",
            ]
        case .field:
            [
                "ctype", "packed", "jstype", "deprecated", "debug_redact", "retention", "targets",
                "edition_defaults", "feature_support", "[confluent.field_meta]",
            ]
        case .extensionRange: ["declaration", "verification"]
        case .enumeration: ["allow_alias", "deprecated", "[confluent.enum_meta]"]
        case .constant: ["deprecated", "debug_redact", "feature_support", "[confluent.enum_value_meta]"]
        case .service: ["deprecated"]
        case .method: ["deprecated", "idempotency_level"]
        }
    }

    // MARK: Reading

    func read(_ options: OrderedJSON) -> [Option] {
        let type = pool.messages[BuiltInFiles.descriptorType(rawValue)]
        return names.flatMap { name -> [Option] in
            guard let json = options[name], json.fields?.isEmpty != true, let field = type.field(named: name)
            else { return [] }
            let bare = field.isExtension ? String(name.dropFirst().dropLast()) : name
            let key = Option.Key(name: bare, isExtension: field.isExtension)
            return value(json, of: field).items.map { Option(key: key, value: $0) }
        }
    }

    private func value(_ json: OrderedJSON, of field: Field) -> Option.Value {
        switch (json, field.type) {
        case (.array(let items), _): return .list(items.map { value($0, of: field) })
        case (.text(let text), .scalar): return .string(Array(text.utf8))
        case (.object(let fields), .message(let index)):
            if pool.messages[index].isMapEntry { return .list(fields.map(parameter)) }
            let entries = fields.compactMap { name, json -> Option.Entry? in
                pool.messages[index].field(named: name).map { (Option.Key(name: name), value(json, of: $0)) }
            }
            // The edition of a default is printed first, although it has the higher number.
            return .message(field.name == "edition_defaults" ? entries.reversed() : entries)
        default: return .word(json.text ?? json.printed)
        }
    }

    /// An entry of `confluent.Meta.params`. Confluent prints those of decimals with the value first.
    private func parameter(key: String, value: OrderedJSON) -> Option.Value {
        let entries: [Option.Entry] = [("key", key), ("value", value.text ?? "")].map {
            (Option.Key(name: $0), .string(Array($1.utf8)))
        }
        return .message(key == "precision" || key == "scale" ? entries.reversed() : entries)
    }

    // MARK: Writing

    /// The encoded options, without values that do not fit their declarations.
    func encoded(_ options: [Option]) -> [UInt8] {
        guard !options.isEmpty else { return [] }
        let entries = names.flatMap { name -> [Option.Entry] in
            options.compactMap { option in
                var key = option.key
                if key.name.hasPrefix(".") { key.name.removeFirst() }
                return key.inValue == name ? (key, option.wholeValue) : nil
            }
        }
        return encoded(entries, as: BuiltInFiles.descriptorType(rawValue))
    }

    private func encoded(_ entries: [Option.Entry], as type: Int) -> [UInt8] {
        var writer = ProtobufWriter()
        for (key, value) in entries {
            guard let field = pool.messages[type].field(named: key.inValue) else { continue }
            for item in field.isRepeated ? value.items : [value] {
                switch (field.type, item) {
                case (.message(let inner), .message(let entries)):
                    writer.write(field.number, bytes: encoded(entries, as: inner))
                case (.scalar(.string), _): writer.write(field.number, text: item.text)
                case (_, .word(let word)): writer.write(field.number, integer: integer(word, of: field.type))
                default: break
                }
            }
        }
        return writer.bytes
    }

    private func integer(_ word: String, of type: FieldType) -> Int? {
        switch type {
        case .enumeration(let index): (pool.enums[index].numbers[word] ?? Int32(word)).map { Int($0) }
        case .scalar(.bool): Bool(word).map { $0 ? 1 : 0 }
        case .scalar(.int32): Spelling.integer(word).flatMap { Int(exactly: $0) }
        default: nil
        }
    }
}
