internal import Base
internal import SchemaFormat

/// Finds what keeps a reader from reading a writer's records, with the verdicts of Confluent's registry.
/// Messages are matched by their names without the package, and fields by their numbers.
struct Comparison {
    private struct Pair: Hashable {
        let read: Int
        let written: Int
    }

    private let reader: TypePool
    private let writer: TypePool
    private var found: [Incompatibility] = []
    /// A queue instead of recursion, because fields can chain any number of messages.
    private var pending: ArraySlice<Pair> = []
    private var seen: Set<Pair> = []

    static func incompatibilities(reader: ProtobufSchema, writer: ProtobufSchema) throws(SchemaError)
        -> [Incompatibility]
    {
        var comparison = Comparison(reader: reader.pool, writer: writer.pool)
        let (read, written) = (reader.file.package, writer.file.package)
        if read != written {
            comparison.report(
                "PACKAGE_CHANGED", at: "package",
                "The reader has the package \(quotedText(read)), but the writer has \(quotedText(written)).",
                remedy: "Keep the package, or use a new subject.")
        }
        comparison.match(reader.linked.messages, writer.linked.messages[...])
        try comparison.comparePending()
        return comparison.found
    }

    private var isFull: Bool { found.count == SchemaLimits.incompatibilityCount }

    private mutating func report(_ rule: String, at path: String, _ problem: String, remedy: String) {
        if !isFull { found.append(Incompatibility(path: path, rule: rule, problem: problem, remedy: remedy)) }
    }

    // MARK: Messages

    private mutating func enqueue(_ pair: Pair) {
        if seen.insert(pair).inserted { pending.append(pair) }
    }

    private mutating func comparePending() throws(SchemaError) {
        var stepCount = 0
        while !isFull, let pair = pending.popFirst() {
            let (read, written) = (reader.messages[pair.read], writer.messages[pair.written])
            for message in [read, written] { stepCount += message.fields.count + message.nested.count }
            guard stepCount <= SchemaLimits.comparisonStepCount else {
                throw .beyondLimit(
                    "comparing the schemas takes more than \(SchemaLimits.comparisonStepCount) steps")
            }
            checkReadFields(read, written)
            checkDroppedFields(read, written)
            checkOneofs(read, written)
            match(read.nested, written.nested.prefix(written.declaredCount))
        }
    }

    private mutating func match(_ read: [Int], _ written: ArraySlice<Int>) {
        let byName = NameDictionary(uniqueKeysWithValues: read.map { (reader.messages[$0].localName, $0) })
        for index in written where !writer.messages[index].isMapEntry {
            let name = writer.messages[index].localName
            if let same = byName[name] {
                enqueue(Pair(read: same, written: index))
            } else {
                report(
                    "MESSAGE_REMOVED", at: name, "The writer has this message, but the reader does not.",
                    remedy: "Declare the message in both schemas, even if it is not used.")
            }
        }
    }

    // MARK: Fields

    private mutating func checkReadFields(_ read: MessageType, _ written: MessageType) {
        for field in read.fields where !field.isExtension {
            if let counterpart = written.counterpart(of: field) {
                compare(field, counterpart, at: read.path(field.name))
            } else if field.label == .required {
                report(
                    "REQUIRED_FIELD_ADDED", at: read.path(field.name),
                    "The reader requires field \(field.number), which the writer does not have.",
                    remedy: "Add and remove only fields that are not required.")
            }
        }
    }

    private mutating func checkDroppedFields(_ read: MessageType, _ written: MessageType) {
        // A oneof may go as a whole, with its name and all its fields.
        var remaining = NameSet(read.oneofs)
        for field in written.fields where read.counterpart(of: field) != nil {
            if let oneof = field.oneof { remaining.insert(written.oneofs[oneof]) }
        }
        for field in written.fields where read.counterpart(of: field) == nil {
            if field.label == .required {
                report(
                    "REQUIRED_FIELD_REMOVED", at: written.path(field.name),
                    "The writer requires field \(field.number), which the reader does not have.",
                    remedy: "Add and remove only fields that are not required.")
            } else if let oneof = field.oneof, remaining.contains(written.oneofs[oneof]) {
                report(
                    "ONEOF_FIELD_REMOVED", at: written.path(field.name),
                    "The writer has field \(field.number) in a oneof, which the reader would see as not set.",
                    remedy: "Have the field in both schemas; mark it as deprecated if it is no longer used.")
            }
        }
    }

    /// A reader keeps one field of a oneof, so it loses data if the writer can set two of them.
    private mutating func checkOneofs(_ read: MessageType, _ written: MessageType) {
        var counterparts = [[Field]](repeating: [], count: read.oneofs.count)
        for field in read.fields {
            if let oneof = field.oneof, let same = written.counterpart(of: field) {
                counterparts[oneof].append(same)
            }
        }
        for (name, fields) in zip(read.oneofs, counterparts) {
            guard let first = fields.first,
                let second = fields.dropFirst().first(where: { $0.oneof == nil || $0.oneof != first.oneof })
            else { continue }
            let movedCount = fields.count { $0.oneof == nil }
            report(
                movedCount > 1 ? "MULTIPLE_FIELDS_MOVED_TO_ONEOF" : "FIELD_MOVED_TO_EXISTING_ONEOF",
                at: read.path(name),
                "The writer can set both \(quotedText(first.name)) and \(quotedText(second.name)), "
                    + "but the reader has them in one oneof.",
                remedy: "Leave existing fields where they are, and give the oneof fields with new numbers.")
        }
    }

    private mutating func compare(_ read: Field, _ written: Field, at path: String) {
        if let rule = brokenRule(read.type, written.type) {
            report(
                rule, at: path,
                "Field \(read.number) is \(reader.description(of: read.type)) for the reader, "
                    + "but \(writer.description(of: written.type)) for the writer.",
                remedy: "Keep the type, or add a field with a new number and reserve the old one.")
        } else if read.type.isPackable, let label = read.label, let other = written.label, label != other {
            report(
                "FIELD_NUMERIC_LABEL_CHANGED", at: path,
                "Field \(read.number) is \(label) for the reader, but \(other) for the writer.",
                remedy: "Keep the label, or add a field with a new number and reserve the old one.")
        }
    }

    private mutating func brokenRule(_ read: FieldType, _ written: FieldType) -> String? {
        switch (reader.mapEntry(read), writer.mapEntry(written)) {
        case (let entry?, let other?):
            return brokenRule(entry.key.type, other.key.type)
                ?? brokenRule(entry.value.type, other.value.type)
        case (nil, nil): break
        default:
            // Karapace stores the entry of a map as a plain message, which has the same encoding.
            guard reader.fullName(of: read) == writer.fullName(of: written) else {
                return "FIELD_KIND_CHANGED"
            }
        }
        switch (read, written) {
        case (.message(let index), .message(let other)), (.group(let index), .group(let other)):
            guard reader.messages[index].localName == writer.messages[other].localName else {
                return "FIELD_NAMED_TYPE_CHANGED"
            }
            enqueue(Pair(read: index, written: other))
            return nil
        default:
            guard let family = Self.family(of: read), let other = Self.family(of: written) else {
                return "FIELD_KIND_CHANGED"
            }
            return family == other ? nil : "FIELD_SCALAR_KIND_CHANGED"
        }
    }

    /// One type that stands for all with the same encoding; nil for messages.
    private static func family(of type: FieldType) -> ScalarType? {
        switch type {
        case .message, .group: nil
        case .enumeration, .scalar(.int32), .scalar(.uint32), .scalar(.uint64), .scalar(.bool): .int64
        case .scalar(.sint32): .sint64
        case .scalar(.sfixed32): .fixed32
        case .scalar(.sfixed64): .fixed64
        case .scalar(.string): .bytes
        case .scalar(let scalar): scalar
        }
    }
}

extension MessageType {
    fileprivate func path(_ member: String) -> String { "\(localName).\(member)" }

    fileprivate func counterpart(of field: Field) -> Field? {
        fields.index(ofNumber: field.number).flatMap { fields[$0].isExtension ? nil : fields[$0] }
    }
}

extension TypePool {
    fileprivate func description(of type: FieldType) -> String {
        if let (key, value) = mapEntry(type) {
            return "map<\(fullName(of: key.type)), \(fullName(of: value.type))>"
        }
        return (type.wireType == .startGroup ? "the group " : "") + fullName(of: type)
    }
}
