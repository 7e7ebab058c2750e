internal import Base
internal import SchemaFormat
internal import TextFormats

/// Applies the keywords of one subschema. Every loop pays for its rounds from the validator's budget.
struct SubschemaCheck {
    let node: SchemaNode
    let validator: Validator

    private var budget: Budget { validator.budget }

    func accepts(_ value: OrderedJSON) throws(SchemaError) -> Bool {
        if node.isFalse { return validator.refuse(by: node.place, "is not allowed") }
        guard try checkType(of: value), try checkContent(of: value) else { return false }
        if let allowed = node.allowedValues, try !allowed.contains(value, budget: budget) {
            return refuse(
                node.json["enum"] == nil ? "const" : "enum", "is not among [\(listing(allowed.values))]")
        }
        for index in node.links {
            let target = try validator.target(of: validator.graph.links[index])
            guard try validator.check(value, against: target) else { return false }
        }
        guard let logic = node.logic else { return true }
        return try check(value, logic)
    }

    private func refuse(_ keyword: String, member: String? = nil, _ predicate: @autoclosure () -> String)
        -> Bool
    {
        validator.refuse(by: node.place[keyword], member: member, predicate())
    }

    private func checkType(of value: OrderedJSON) throws(SchemaError) -> Bool {
        let type = JSONType(of: value)
        if node.types.isEmpty || node.types.contains(type) { return true }
        if case .number(let written) = value, node.types.contains(.integer) {
            try budget.spend(reading: written)
            if written.utf8.allSatisfy({ $0 <= UInt8(ascii: "9") && $0 != UInt8(ascii: ".") }) { return true }
            // Since draft 6, 1.0 is an integer.
            if node.draft >= .draft6, try ExactNumber(written, budget: budget).isWhole { return true }
        }
        var expected: String { node.types.map(\.withArticle).joined(separator: " or ") }
        return refuse("type", "is \(type.withArticle), but must be \(expected)")
    }

    private func checkContent(of value: OrderedJSON) throws(SchemaError) -> Bool {
        switch value {
        case .null, .bool: break
        case .number(let written):
            if let keywords = node.numbers {
                return try check(ExactNumber(written, budget: budget), keywords)
            }
        case .text(let text): if let keywords = node.strings { return try check(text, keywords) }
        case .array(let items): if let keywords = node.arrays { return try check(items, keywords) }
        case .object(let fields): if let keywords = node.objects { return try check(fields, keywords) }
        }
        return true
    }

    /// - Parameter suffix: the name of the keywords without "min" and "max".
    private func check(_ count: Int, of unit: String, _ bounds: CountBounds, _ suffix: String) -> Bool {
        if let minimum = bounds.minimum, count < minimum {
            return refuse("min" + suffix, "has too few \(unit): \(count) instead of at least \(minimum)")
        }
        if let maximum = bounds.maximum, count > maximum {
            return refuse("max" + suffix, "has too many \(unit): \(count) instead of at most \(maximum)")
        }
        return true
    }

    private func check(_ number: ExactNumber, _ keywords: NumberKeywords) throws(SchemaError) -> Bool {
        if let bound = keywords.minimum, number < bound { return refuse("minimum", "is below \(bound)") }
        if let bound = keywords.maximum, number > bound { return refuse("maximum", "is above \(bound)") }
        if let bound = keywords.exclusiveMinimum, number <= bound {
            return refuse("exclusiveMinimum", "is not above \(bound)")
        }
        if let bound = keywords.exclusiveMaximum, number >= bound {
            return refuse("exclusiveMaximum", "is not below \(bound)")
        }
        if let divisor = keywords.multipleOf, try !number.isMultiple(of: divisor, budget: budget) {
            return refuse("multipleOf", "is not a multiple of \(divisor)")
        }
        return true
    }

    private func check(_ text: String, _ keywords: StringKeywords) throws(SchemaError) -> Bool {
        try budget.spend(reading: text)
        guard check(text.unicodeScalars.count, of: "characters", keywords.length, "Length") else {
            return false
        }
        if let pattern = keywords.pattern, try !pattern.occurs(in: text, budget: budget) {
            return refuse("pattern", "does not match \(quotedText(pattern.source))")
        }
        return true
    }

    private func check(_ value: OrderedJSON, _ logic: LogicKeywords) throws(SchemaError) -> Bool {
        for id in logic.allOf where try !validator.check(value, against: id) { return false }
        guard try validator.check(value, alternatives: logic.anyOf, areExclusive: false, of: node),
            try validator.check(value, alternatives: logic.oneOf, areExclusive: true, of: node)
        else { return false }
        if let excluded = logic.not, try validator.matchesAside(value, excluded) {
            return refuse("not", "fits a schema that it must not fit")
        }
        guard let condition = logic.condition,
            let consequence = try validator.matches(value, condition) ? logic.then : logic.otherwise
        else { return true }
        return try validator.check(value, against: consequence)
    }

    // MARK: Arrays

    private func check(_ items: [OrderedJSON], _ keywords: ArrayKeywords) throws(SchemaError) -> Bool {
        guard check(items.count, of: "items", keywords.count, "Items") else { return false }
        for (index, item) in items.enumerated() {
            guard let id = index < keywords.prefix.count ? keywords.prefix[index] : keywords.rest else {
                break
            }
            guard try validator.check(member: item, at: index, against: id) else { return false }
        }
        if keywords.isUnique && items.count > 1 {
            var seen = ValueSet()
            for (index, item) in items.enumerated() where try !seen.insert(item, budget: budget) {
                return refuse(
                    "uniqueItems", member: String(index), "repeats an earlier item at index \(index)")
            }
        }
        guard let wanted = keywords.contains else { return true }
        var count = 0
        for (index, item) in items.enumerated() {
            // Only since draft 2020-12 does `contains` evaluate the items that it finds.
            let isWanted =
                node.draft == .draft2020
                ? try validator.matches(item, at: index, wanted) : try validator.matchesAside(item, wanted)
            if isWanted { count += 1 }
        }
        if count == 0 && keywords.containedCount.minimum == nil {
            return refuse("contains", "has no item of the required kind")
        }
        return check(count, of: "matching items", keywords.containedCount, "Contains")
    }

    // MARK: Objects

    private func check(_ fields: OrderedFields, _ keywords: ObjectKeywords) throws(SchemaError) -> Bool {
        func has(_ name: String) throws(SchemaError) -> Bool {
            try budget.spend(reading: name)
            return fields[name] != nil
        }
        guard check(fields.count, of: "properties", keywords.count, "Properties") else { return false }
        for name in keywords.required where try !has(name) {
            return refuse("required", member: name, "lacks the property \(quotedText(name))")
        }
        for index in fields.indices where try !checkProperty(fields[index], at: index, keywords) {
            return false
        }
        for (name, required, place) in keywords.dependentNames where try has(name) {
            for other in required where try !has(other) {
                return validator.refuse(
                    by: place, member: other, "has \(quotedText(name)), but lacks \(quotedText(other))")
            }
        }
        for (name, id) in keywords.dependentSchemas where try has(name) {
            guard try validator.check(.object(fields), against: id) else { return false }
        }
        return true
    }

    private func checkProperty(
        _ field: (key: String, value: OrderedJSON), at index: Int, _ keywords: ObjectKeywords
    ) throws(SchemaError) -> Bool {
        var isDescribed = false
        func fits(_ id: NodeID) throws(SchemaError) -> Bool {
            isDescribed = true
            return try validator.check(member: field.value, at: index, key: field.key, against: id)
        }
        try budget.spend(reading: field.key)
        if let id = keywords.propertyNames, try !validator.matchesAside(.text(field.key), id) {
            return refuse(
                "propertyNames", member: field.key, "may not have a property named \(quotedText(field.key))")
        }
        if let id = keywords.properties[field.key], try !fits(id) { return false }
        for (pattern, id) in keywords.patterns where try pattern.occurs(in: field.key, budget: budget) {
            guard try fits(id) else { return false }
        }
        guard !isDescribed, let id = keywords.additional else { return true }
        return try fits(id)
    }
}
