internal import Base
internal import SchemaFormat

/// The checks of protoc for single declarations. Options are only checked if they affect records: like
/// Confluent's registry, dmq keeps the others without needing their declarations. Fields may have the same
/// name in JSON, as those that its converter makes of the columns `line_1` and `line1`.
enum DeclarationRules {
    static func check(_ message: MessageDeclaration) throws(SchemaError) {
        let excluded = try NumberRanges(message.reserved + message.extensionRanges)
        let reservedNames = NameSet(message.reserved.flatMap(\.names))
        var numbers: [Int: String] = [:]
        for (field, _) in message.allFields {
            try field.check(!reservedNames.contains(field.name), "has a reserved name")
            try field.check(
                !excluded.contains(field.number),
                "has the number \(field.number), which is reserved or in an extension range")
            if let other = numbers.updateValue(field.name, forKey: field.number) {
                throw field.error("has the number \(field.number), like \(quotedText(other))")
            }
        }
        try message.place.check(
            message.options.flag("message_set_wire_format") != true,
            "\(quotedText(message.name)) has the option message_set_wire_format, which is not supported")
        if message.isMapEntry { try check(mapEntry: message) }
    }

    /// protoc refuses entries that are written out, but Confluent's clients send them.
    private static func check(mapEntry entry: MessageDeclaration) throws(SchemaError) {
        let fields = entry.fields.sorted { $0.number < $1.number }
        try entry.place.check(
            Spelling.isIdentifier(entry.name), "the name of a map needs a letter before its first digit")
        let members = entry.members
        let otherCounts: [Int] = [
            entry.oneofs.count, entry.extensionRanges.count, members.messages.count, members.enums.count,
            members.extends.count, fields.count { $0.isRepeated || $0.isGroup || $0.label == .required },
        ]
        try entry.place.check(
            fields.map { "\($0.name) \($0.number)" } == ["key 1", "value 2"] && otherCounts.max() == 0,
            "the map entry \(quotedText(entry.name)) must consist of the fields key = 1 and value = 2")
        try entry.place.check(
            ScalarType(rawValue: fields[0].typeName)?.canBeMapKey == true,
            "the keys of a map must be integers, Booleans or strings, not \(quotedText(fields[0].typeName))")
    }

    static func check(_ declaration: EnumDeclaration, isProto3: Bool) throws(SchemaError) {
        guard let first = declaration.constants.first else {
            throw declaration.place.error("the enum \(quotedText(declaration.name)) has no constants")
        }
        try first.place.check(
            !isProto3 || declaration.leadingZero != nil,
            "the first constant of \(quotedText(declaration.name)) must be 0 in proto3")
        let reserved = try NumberRanges(declaration.reserved)
        let reservedNames = NameSet(declaration.reserved.flatMap(\.names))
        for constant in declaration.constants {
            try constant.place.check(
                !reserved.contains(constant.number) && !reservedNames.contains(constant.name),
                "the constant \(quotedText(constant.name)) has a reserved name or number")
        }
    }

    static func undeclaredAlias(in declaration: EnumDeclaration) -> SchemaError? {
        if declaration.options.flag("allow_alias") == true { return nil }
        var numbers: Set<Int> = []
        return declaration.constants.first { !numbers.insert($0.number).inserted }.map {
            $0.place.error(
                "the constant \(quotedText($0.name)) repeats a number without the option allow_alias")
        }
    }

    static func check(_ field: FieldDeclaration, of type: FieldType, in pool: TypePool, isProto3: Bool)
        throws(SchemaError)
    {
        try field.check(
            !ProtobufLimits.internalNumbers.contains(field.number),
            "has the number \(field.number), which Protobuf keeps for itself")
        for name in ["default", "json_name", "packed"] {
            try field.check(field.options.count { $0.isStandard(name) } <= 1, "has the option \(name) twice")
        }
        try field.check(
            field.options.value("json_name") == nil || field.jsonName != nil,
            "needs a string as its json_name")
        try field.check(
            field.options.flag("packed") != true || (field.isRepeated && type.isPackable),
            "is packed, which only repeated numbers, Booleans and enums can be")
        if let index = type.message, pool.messages[index].isMapEntry {
            try field.check(
                field.isRepeated && !field.isEncodedAsGroup, "has a map entry as its type, but is no map")
        }
        if isProto3, case .enumeration(let index) = type {
            try field.check(!pool.enums[index].isClosed, "has an enum of proto2, which proto3 cannot use")
        }
        if let value = field.options.value("default") {
            try field.check(!isProto3, "has a default, which proto3 does not allow")
            try field.check(
                !field.isRepeated && fits(value, type, in: pool), "has a default that does not fit its type")
        }
    }

    private static func fits(_ value: Option.Value, _ type: FieldType, in pool: TypePool) -> Bool {
        switch (type, value) {
        case (.scalar(.string), _): return value.text != nil
        // Confluent's clients print the default of bytes without quotes.
        case (.scalar(.bytes), .string), (.scalar(.bytes), .word): return true
        case (.scalar(.bool), .word(let word)): return Bool(word) != nil
        case (.scalar(.float), .word(let word)), (.scalar(.double), .word(let word)):
            let isNumber = Spelling.integer(word) != nil || Spelling.decimal(word) != nil
            return isNumber || ["inf", "-inf", "nan", "-nan"].contains(word)
        case (.scalar(let scalar), .word(let word)):
            return Spelling.integer(word).flatMap { scalar.bounds?.contains($0) } == true
        case (.enumeration(let index), .word(let word)): return pool.enums[index].numbers[word] != nil
        default: return false
        }
    }
}
