internal import Base
internal import SchemaFormat

/// What Karapace stores when a client sends the text of a file. It moves extensions to the end, quotes all
/// values within braces, prints most strings without escapes, and drops empty defaults and the reserved
/// numbers of enums.
public struct KarapaceText {
    private var extends: [ExtendBlock] = []

    /// The `ProtoOutline` of the stored text; nil for one that cannot be parsed.
    public static func outline(of text: String) -> String? {
        guard var file = try? ProtoParser.parse(text) else { return nil }
        var rewriter = KarapaceText()
        rewriter.rewrite(&file.members)
        file.members.extends = rewriter.extends.sorted {
            ($0.place.line, $0.place.column) < ($1.place.line, $1.place.column)
        }
        rewrite(&file.options, escapes: true)
        each(&file.services) { service in
            rewrite(&service.options)
            each(&service.methods) { rewrite(&$0.options) }
        }
        return (try? ProtoPrinter.canonical(file)).map(ProtoOutline.text)
    }

    private static func each<Item>(_ items: inout [Item], _ change: (inout Item) -> Void) {
        for index in items.indices { change(&items[index]) }
    }

    private mutating func rewrite(_ members: inout Members) {
        Self.each(&members.extends) { Self.rewrite(&$0.fields) }
        extends += exchange(&members.extends, with: [])
        Self.each(&members.enums) { declaration in
            declaration.reserved = []
            Self.rewrite(&declaration.options)
            Self.each(&declaration.constants) { Self.rewrite(&$0.options) }
        }
        Self.each(&members.messages) { message in
            Self.rewrite(&message.options, escapes: true)
            Self.rewrite(&message.fields)
            Self.each(&message.oneofs) { oneof in
                Self.rewrite(&oneof.options)
                Self.rewrite(&oneof.fields)
            }
            rewrite(&message.members)
        }
    }

    private static func rewrite(_ fields: inout [FieldDeclaration]) {
        each(&fields) { field in
            field.options.removeAll { $0.isStandard("default") && $0.value.text == "" }
            rewrite(&field.options)
        }
    }

    /// - Parameter escapes: whether a string directly behind a simple name keeps its escapes.
    private static func rewrite(_ options: inout [Option], escapes: Bool = false) {
        each(&options) { option in
            if option.value.word != nil || (escapes && option.path.isEmpty && option.value.text != nil) {
                return
            }
            option.value = quoted(option.value)
        }
    }

    /// Words are printed as they are, so they can stand for strings without escapes.
    private static func quoted(_ value: Option.Value) -> Option.Value {
        switch value {
        case .word(let word): return .word("\"\(word)\"")
        case .string: return value.text.map { .word("\"\($0)\"") } ?? value
        case .list(let items): return .list(items.map(quoted))
        case .message(let entries):
            return .message(
                entries.grouped(by: \.key.inValue).map { same -> Option.Entry in
                    (
                        same[0].key,
                        quoted(same.count == 1 ? same[0].value : .list(same.flatMap(\.value.items)))
                    )
                })
        }
    }
}
