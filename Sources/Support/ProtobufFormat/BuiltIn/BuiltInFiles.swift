internal import Base
internal import SchemaFormat

/// The files that a schema can import without a reference. A reference with the same name replaces one.
enum BuiltInFiles {
    /// The types that descriptors consist of, with Confluent's options as extensions.
    static let descriptorTypes: TypePool = {
        let file = ProtoFile(imports: [ProtoFile.Import(path: "confluent/meta.proto", kind: .plain)])
        do throws(SchemaError) {
            return try ImportLoader.link(file, references: []).0
        } catch {
            invariantFailed("a built-in file is invalid: \(error)")
        }
    }()

    /// The index in `descriptorTypes` of a message of descriptor.proto.
    static func descriptorType(_ name: String) -> Int {
        guard let index = descriptorTypes.message(named: "google.protobuf." + name) else {
            invariantFailed("descriptor.proto has no message \(name)")
        }
        return index
    }

    static func text(of path: String) -> String? {
        if path == "google/protobuf/descriptor.proto" { return DescriptorDeclarations.text }
        guard let slash = path.lastIndex(of: "/") else { return nil }
        let (folder, file) = (String(path[..<slash]), String(path[slash...].dropFirst()))
        let declarations: String? =
            switch folder {
            case "google/protobuf": GoogleDeclarations.wellKnown(file) ?? GoogleDeclarations.reflection(file)
            case "google/type": GoogleDeclarations.calendar(file) ?? GoogleDeclarations.general(file)
            default: confluentDeclarations(path)
            }
        let package = folder.split(separator: "/").joined(separator: ".")
        return declarations.map { "syntax = \"proto3\"; package \(package); \($0)" }
    }

    private static func confluentDeclarations(_ path: String) -> String? {
        switch path {
        case "confluent/meta.proto":
            """
            import "google/protobuf/descriptor.proto";
            message Meta {
              string doc = 1; map<string, string> params = 2; repeated string tags = 3;
              repeated Rule rules = 4;
            }
            message Rule { string name = 1; string doc = 2; string expr = 3; string sql = 4; }
            extend google.protobuf.FileOptions { Meta file_meta = 1088; }
            extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
            extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
            extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
            extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }
            """
        case "confluent/type/decimal.proto":
            "message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }"
        case "confluent/type/variant.proto": "message Variant { bytes metadata = 1; bytes value = 2; }"
        // Confluent's Python client has the decimal under this path.
        case "confluent/types/decimal.proto": "import public \"confluent/type/decimal.proto\";"
        default: nil
        }
    }
}
