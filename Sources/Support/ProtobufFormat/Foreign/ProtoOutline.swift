internal import Base
internal import SchemaFormat

/// A file without its comments and layout. It needs neither the imports nor valid declarations, because other
/// registries check less.
public enum ProtoOutline {
    public static func text(of text: String) -> String {
        let printed = (try? ProtoPrinter.canonical(ImportLoader.parse(text))) ?? text
        return (try? words(of: printed)) ?? lines(of: printed)
    }

    /// For a text with broken strings, as Karapace prints them.
    private static func lines(of text: String) -> String {
        let lines = text.split(separator: "\n").map { $0.drop { $0 == " " } }
        return lines.filter { !$0.isEmpty && !$0.hasPrefix("//") }.joined(separator: "\n")
    }

    private static func words(of text: String) throws(SchemaError) -> String {
        var tokens = try Tokens(text, hasPlaces: false)
        var words: [String] = []
        while tokens.kind != .end {
            switch tokens.kind {
            case .string: words.append(StringLiteral.quoted(try tokens.string()))
            case .number: words.append(Spelling.normalizedNumber(try tokens.advance()))
            default: words.append(try tokens.advance())
            }
        }
        return words.joined(separator: " ")
    }
}

extension ProtobufSchema {
    /// The normalized form with the order of constants, on which defaults and the names of aliases depend.
    public var meaning: String {
        func constants(_ members: Members, _ messages: [MessageDeclaration]) -> [String] {
            members.enums.flatMap(\.constants).map(\.name)
                + messages.flatMap { constants($0.members, $0.nestedMessages) }
        }
        return text(.normalized) + constants(file.members, file.members.allMessages()).joined(separator: " ")
    }
}
