internal import Base
internal import SchemaFormat
internal import TextFormats

/// The ways in which a reader can be stricter than a writer, and their wording. A `verb` is the last word
/// in the name of the rule.
enum Change {
    enum Member: String {
        case property, item

        var plural: String { self == .item ? "items" : "properties" }

        /// The lenient policy applies to properties only.
        var waiver: String { self == .item ? "" : " If consumers can cope, \(Change.leniency)." }
    }

    case typeChanged(Facet, written: Facet)
    case typeNarrowed
    case keyword(String, verb: String, String, written: String?)
    case valuesRemoved([OrderedJSON], hasNewValues: Bool)
    case exclusionExtended
    case madeExclusive
    case alternativeLost(Facet, isRemoved: Bool)
    case demandUnmet(Facet, isAdded: Bool)
    case propertyAddedToOpen(String, Facet, isRequired: Bool)
    case requiredAdded(String, isOpen: Bool)
    case madeRequired(String)
    case dependentName(String, requires: String, verb: String)
    case dependentSchemaAdded(String)
    case itemAddedToOpen
    case itemSchemaAdded
    case removedFromClosed(Member)
    case additionNotCovered(Member)
    case removalNotCovered(Member)
    case restNarrowed(Member, isUnevaluated: Bool, isClosed: Bool)

    private static let leniency = #"send {"compatibilityPolicy": "LENIENT"} with PUT /config/SUBJECT"#

    func incompatibility(at place: Place) -> Incompatibility {
        Incompatibility(path: place.description, rule: rule, problem: problem, remedy: remedy)
    }

    private var rule: String {
        switch self {
        case .typeChanged(let reader, let written):
            [reader, written].allSatisfy { $0.isChoice || $0.isConjunction }
                ? "COMBINED_TYPE_CHANGED" : "TYPE_CHANGED"
        case .typeNarrowed: "TYPE_NARROWED"
        case .keyword(let keyword, let verb, _, _):
            keyword.map { $0.isUppercase ? "_\($0)" : $0.uppercased() }.joined() + "_\(verb)"
        case .valuesRemoved(_, let hasNewValues): hasNewValues ? "ENUM_ARRAY_CHANGED" : "ENUM_ARRAY_NARROWED"
        case .exclusionExtended: "NOT_TYPE_EXTENDED"
        case .madeExclusive: "COMBINED_TYPE_CHANGED"
        case .alternativeLost(_, let isRemoved):
            isRemoved ? "SUM_TYPE_NARROWED" : "COMBINED_TYPE_SUBSCHEMAS_CHANGED"
        case .demandUnmet(_, let isAdded):
            isAdded ? "PRODUCT_TYPE_EXTENDED" : "COMBINED_TYPE_SUBSCHEMAS_CHANGED"
        case .propertyAddedToOpen(_, _, let isRequired):
            (isRequired ? "REQUIRED_PROPERTY_WITH_DEFAULT" : "OPTIONAL_PROPERTY")
                + "_ADDED_TO_OPEN_CONTENT_MODEL"
        case .requiredAdded(_, let isOpen):
            "REQUIRED_PROPERTY_ADDED_TO_\(isOpen ? "OPEN" : "UNOPEN")_CONTENT_MODEL"
        case .madeRequired: "REQUIRED_ATTRIBUTE_ADDED"
        case .dependentName(_, _, let verb): "DEPENDENCY_ARRAY_\(verb)"
        case .dependentSchemaAdded: "DEPENDENCY_SCHEMA_ADDED"
        case .itemAddedToOpen: "ITEM_ADDED_TO_OPEN_CONTENT_MODEL"
        case .itemSchemaAdded: "SCHEMA_ADDED"
        case .removedFromClosed(let member):
            "\(member.rawValue.uppercased())_REMOVED_FROM_CLOSED_CONTENT_MODEL"
        case .additionNotCovered(let member):
            "\(member.rawValue.uppercased())_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"
        case .removalNotCovered(let member):
            "\(member.rawValue.uppercased())_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"
        case .restNarrowed(let member, let isUnevaluated, let isClosed):
            [
                isUnevaluated ? "UNEVALUATED" : "ADDITIONAL", member.plural.uppercased(),
                isClosed ? "REMOVED" : "NARROWED",
            ].joined(separator: "_")
        }
    }

    private var problem: String {
        switch self {
        case .typeChanged(let reader, let written):
            "The reader expects \(reader.summary), but the writer allows \(written.summary)."
        case .typeNarrowed: "The reader expects an integer, but the writer allows fractions."
        case .keyword(let keyword, _, let value, let written):
            """
            The reader has \(keyword) \(value), but the writer has \(written ?? "none").
            """
        case .valuesRemoved(let values, _): "The writer allows \(listing(values)), but the reader does not."
        case .exclusionExtended: "The reader excludes values that the writer does not exclude."
        case .madeExclusive:
            "The reader's oneOf refuses a value that fits two alternatives, but the writer does not."
        case .alternativeLost(let lost, _):
            """
            The reader has no counterpart of the writer's alternative at \(lost.place), which is \
            \(lost.summary).
            """
        case .demandUnmet(let demand, _):
            """
            At \(demand.place) the reader demands \(demand.summary), and no part of the writer is as \
            strict.
            """
        case .propertyAddedToOpen(let name, let read, _):
            """
            Only the reader lists \(quotedText(name)). The writer lacks "additionalProperties": false, \
            so its records may have this property with any value, while the reader expects \
            \(read.summary).
            """
        case .requiredAdded(let name, _):
            "The reader requires \(quotedText(name)), which the writer does not list."
        case .madeRequired(let name):
            "The reader requires \(quotedText(name)), but the writer may leave it out."
        case .dependentName(let name, let other, _):
            "Only the reader requires \(quotedText(other)) wherever \(quotedText(name)) is present."
        case .dependentSchemaAdded(let name):
            "Only the reader applies a further schema wherever \(quotedText(name)) is present."
        case .itemAddedToOpen:
            "The reader describes an item at a position where the writer allows any value."
        case .itemSchemaAdded: "The reader has a schema for the items, but the writer allows any items."
        case .removedFromClosed(let member):
            "Only the writer lists this \(member), and the reader forbids unlisted \(member.plural)."
        case .additionNotCovered(let member):
            "Only the reader lists this \(member), and the writer allows other values in its place."
        case .removalNotCovered(let member):
            "Only the writer lists this \(member), and the reader expects other values in its place."
        case .restNarrowed(let member, _, _):
            "The writer allows unlisted \(member.plural) that the reader refuses."
        }
    }

    private var remedy: String {
        switch self {
        case .typeChanged:
            """
            Keep the writer's definition, if need be as one alternative of an anyOf, or use a new \
            property.
            """
        case .typeNarrowed: "Use the type number in the reader, or integer in the writer."
        case .keyword(let keyword, _, _, _):
            "Give both schemas the same \(keyword), or remove it from the reader."
        case .valuesRemoved: "List all of the writer's values in the reader's enum."
        case .exclusionExtended: "Let the reader exclude no more than the writer does."
        case .madeExclusive: "Use anyOf in the reader."
        case .alternativeLost: "Keep each of the writer's alternatives in the reader, unchanged or looser."
        case .demandUnmet: "Remove this demand from the reader, or make it as loose as the writer's."
        case .propertyAddedToOpen(let name, _, _):
            """
            If no producer sends \(quotedText(name)) with other values, the change is safe: \
            \(Self.leniency), and register again. Types and required properties are still checked \
            then. To stay STRICT, declare the property as {}, which allows any value. In a new \
            subject, give each object "additionalProperties": false from the first version on: then \
            adding optional properties is backward compatible.
            """
        case .requiredAdded(_, let isOpen):
            "Make the property optional, or give it a default."
                + (isOpen ? " Since the writer's content is open, also \(Self.leniency)." : "")
        case .madeRequired: "Make it optional in the reader, give it a default there, or require it in both."
        case .dependentName, .dependentSchemaAdded: "Remove the dependency, or state it in both schemas."
        case .itemAddedToOpen:
            "Declare the item as {}. Only a tuple that forbids further items can gain typed ones."
        case .itemSchemaAdded: "Give both schemas the same items, or remove the keyword from the reader."
        case .removedFromClosed(let member):
            "List the \(member) in both schemas, or let the reader allow others.\(member.waiver)"
        case .additionNotCovered(let member):
            "Let the \(member) accept all that the writer allows for unlisted \(member.plural)."
        case .removalNotCovered(let member):
            "List the \(member) in both schemas, or loosen the reader's schema for unlisted ones."
        case .restNarrowed(let member, _, _):
            "Allow the same unlisted \(member.plural) in both schemas.\(member.waiver)"
        }
    }
}
