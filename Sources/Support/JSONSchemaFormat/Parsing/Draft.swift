/// The editions of JSON Schema.
enum Draft: Comparable, CaseIterable {
    case draft4, draft6, draft7, draft2019, draft2020

    /// The draft with this address of its meta-schema.
    init?(_ address: Address) {
        guard address.isOfSpecification else { return nil }
        switch address.path {
        // Confluent's registry reads the address without a version as draft 4.
        case "/draft-04/schema", "/schema": self = .draft4
        case "/draft-06/schema": self = .draft6
        case "/draft-07/schema": self = .draft7
        case "/draft/2019-09/schema": self = .draft2019
        case "/draft/2020-12/schema": self = .draft2020
        default: return nil
        }
    }

    /// False for the keywords of other drafts, which mean nothing in this one.
    func knows(_ keyword: String) -> Bool {
        switch keyword {
        case "id": self == .draft4
        case "$id", "const", "contains", "propertyNames": self >= .draft6
        case "if", "then", "else": self >= .draft7
        case "$defs", "$anchor", "dependentRequired", "dependentSchemas", "minContains", "maxContains",
            "unevaluatedItems", "unevaluatedProperties":
            self >= .draft2019
        case "$recursiveRef", "$recursiveAnchor": self == .draft2019
        case "$dynamicRef", "$dynamicAnchor", "prefixItems": self == .draft2020
        case "additionalItems": self < .draft2020
        default: true
        }
    }
}
