internal import Base
internal import SchemaFormat

/// Adds files to a pool in two passes: it declares all names, and then resolves the types of the fields.
struct Linker {
    /// A field that a file adds to a message.
    typealias Extension = (target: Int, field: Field)

    /// What a file adds to a pool. It fits each pool that has the file's imports.
    struct FileTypes {
        let messages: SegmentedArray<MessageType>.Segment
        let enums: SegmentedArray<EnumType>.Segment
        let symbols: SymbolTable.FileSymbols
        let extensions: [Extension]
    }

    private var pool = TypePool()
    private var isProto3 = false
    private var package = ""
    /// The numbers of the current file's extensions, by the messages that they extend.
    private var ownExtensions: [Int: Set<Int>] = [:]
    /// The extensions of each file. They are applied last, because other pools share the messages.
    private var extensions: [[Extension]] = []
    private var copiedFieldCount = 0

    /// The file that was linked last.
    var current: FileTypes {
        FileTypes(
            messages: pool.messages.current, enums: pool.enums.current, symbols: pool.symbols.current,
            extensions: extensions.last ?? [])
    }

    /// What the completed pool has copied from its imports, in the unit of `Footprint`.
    var copiedByteCount: Int { 16 * copiedFieldCount + 4 * pool.symbols.copiedCount }

    mutating func add(_ file: FileTypes) throws(SchemaError) {
        pool.messages.add(file.messages)
        pool.enums.add(file.enums)
        try pool.symbols.add(file.symbols)
        extensions.append(file.extensions)
    }

    mutating func link(_ file: ProtoFile, importing files: Set<Int>) throws(SchemaError) -> LinkedFile {
        isProto3 = file.syntax == .proto3
        package = file.package
        ownExtensions = [:]
        extensions.append([])
        let id = SharedImports.newID()
        pool.messages.beginSegment(id: id)
        pool.enums.beginSegment(id: id)
        let scope = try pool.symbols.beginFile(id, package: package, importing: files)
        let messages = file.members.allMessages()
        let indexes = try declare(messages, file.members, in: scope)
        try define(messages, at: indexes, file.members, in: scope)
        for service in file.services { try link(service, in: scope) }
        for index in pool.messages.current.indices { complete(index) }
        return LinkedFile(id: id, scope: scope, messages: indexes)
    }

    mutating func completedPool() -> TypePool {
        var numbers: [Int: Set<Int>] = [:]
        // Unrelated files may choose the same number, which protoc only warns about.
        for (target, field) in extensions.joined()
        where numbers[target, default: []].insert(field.number).inserted {
            pool.messages[target].fields.append(field)
        }
        for target in numbers.keys {
            complete(target)
            copiedFieldCount += pool.messages[target].fields.count
        }
        return pool
    }

    private mutating func complete(_ message: Int) {
        pool.messages[message].indexFields()
        pool.messages[message].wellKnown = WellKnownType(pool.messages[message], in: pool)
    }

    // MARK: Declaring names

    private mutating func declare(_ messages: [MessageDeclaration], _ members: Members, in scope: Int)
        throws(SchemaError) -> [Int]
    {
        var indexes: [Int] = []
        for message in messages { indexes.append(try declare(message, in: scope)) }
        for declaration in members.enums { try declare(declaration, in: scope) }
        for field in members.extends.flatMap(\.fields) {
            try pool.symbols.declare(field.name, as: .extensionField, in: scope, at: field.place)
        }
        return indexes
    }

    private mutating func declare(_ message: MessageDeclaration, in outer: Int) throws(SchemaError) -> Int {
        let index = pool.messages.nextIndex
        let scope = try pool.symbols.declare(
            message.name, as: .type(.message(index)), in: outer, at: message.place)
        for (field, _) in message.allFields {
            try pool.symbols.declare(field.name, as: .other, in: scope, at: field.place)
        }
        for oneof in message.oneofs {
            try pool.symbols.declare(oneof.name, as: .other, in: scope, at: oneof.place)
        }
        try DeclarationRules.check(message)
        let fullName = pool.symbols.fullName(of: scope)
        pool.messages.append(
            MessageType(
                fullName: fullName,
                localName: package.isEmpty ? fullName : String(fullName.dropFirst(package.utf8.count + 1)),
                isMapEntry: message.isMapEntry, extensionRanges: try NumberRanges(message.extensionRanges),
                declaredCount: message.members.messages.count, oneofs: message.oneofs.map(\.name)))
        let nested = try declare(message.nestedMessages, message.members, in: scope)
        pool.messages[index].nested = nested
        return index
    }

    private mutating func declare(_ declaration: EnumDeclaration, in scope: Int) throws(SchemaError) {
        try DeclarationRules.check(declaration, isProto3: isProto3)
        let symbol = try pool.symbols.declare(
            declaration.name, as: .type(.enumeration(pool.enums.nextIndex)), in: scope, at: declaration.place)
        var type = EnumType(fullName: pool.symbols.fullName(of: symbol), isClosed: !isProto3)
        for constant in declaration.constants {
            // protoc puts constants into the scope around their enum. Java does not, so Confluent's converter
            // writes enums side by side that have the same constant.
            try pool.symbols.declare(constant.name, as: .other, in: symbol, at: constant.place)
            let number = Int32(constant.number)
            type.numbers[constant.name] = number
            if type.names[number] == nil { type.names[number] = constant.name }
        }
        type.beginsWithZero = declaration.leadingZero != nil
        pool.enums.append(type)
    }

    // MARK: Resolving types

    private mutating func define(
        _ messages: [MessageDeclaration], at indexes: [Int], _ members: Members, in outer: Int
    ) throws(SchemaError) {
        for (message, index) in zip(messages, indexes) {
            let scope = pool.symbols.declared(message.name, in: outer)
            for (declaration, oneof) in message.allFields {
                let field = try field(declaration, oneof: oneof, in: scope)
                if pool.messages[index].isMapEntry, case .enumeration(let values) = field.type {
                    try declaration.check(
                        pool.enums[values].beginsWithZero, "of a map needs an enum that begins with 0")
                }
                pool.messages[index].fields.append(field)
            }
            try define(message.nestedMessages, at: pool.messages[index].nested, message.members, in: scope)
        }
        for block in members.extends { try define(block, in: outer) }
    }

    private mutating func define(_ block: ExtendBlock, in scope: Int) throws(SchemaError) {
        let target = try message(named: block.target, from: scope, at: block.place)
        let name = pool.messages[target].fullName
        let isOption = name.hasPrefix("google.protobuf.") && name.hasSuffix("Options")
        try block.place.check(
            !isProto3 || isOption, "proto3 can only extend options, not \(quotedText(name))")
        for declaration in block.fields {
            let number = declaration.number
            try declaration.check(
                pool.messages[target].extensionRanges.contains(number),
                "has the number \(number), which is in no extension range of \(quotedText(name))")
            try declaration.check(
                ownExtensions[target, default: []].insert(number).inserted,
                "has the number \(number), like another extension of \(quotedText(name))")
            let symbol = pool.symbols.declared(declaration.name, in: scope)
            var field = try field(declaration, oneof: nil, in: scope)
            let isMap = field.type.message.map { pool.messages[$0].isMapEntry } ?? false
            try declaration.check(!isMap, "is a map, which cannot be an extension")
            field.name = "[\(pool.symbols.fullName(of: symbol))]"
            field.jsonName = field.name
            field.hasPresence = true
            pool.symbols.define(symbol, as: field)
            extensions[extensions.count - 1].append((target, field))
        }
    }

    private func field(_ declaration: FieldDeclaration, oneof: Int?, in scope: Int) throws(SchemaError)
        -> Field
    {
        var type = try type(named: declaration.typeName, from: scope, at: declaration.place)
        if declaration.isEncodedAsGroup { type = try group(declaration, of: type, in: scope) }
        try DeclarationRules.check(declaration, of: type, in: pool, isProto3: isProto3)
        let prefersPacking = declaration.options.flag("packed") ?? isProto3
        return Field(
            name: declaration.name, jsonName: declaration.jsonName ?? Spelling.camelCase(declaration.name),
            number: declaration.number, type: type, label: declaration.label,
            isRepeated: declaration.isRepeated,
            isPacked: declaration.isRepeated && type.isPackable && prefersPacking,
            needsUTF8: isProto3 && type == .scalar(.string),
            hasPresence: declaration.label != nil || oneof != nil || type.message != nil, oneof: oneof)
    }

    private func group(_ field: FieldDeclaration, of type: FieldType, in scope: Int) throws(SchemaError)
        -> FieldType
    {
        guard !isProto3, let index = type.message, let name = Spelling.parts(field.typeName).last,
            name.lowercased() == field.name, name.utf8.prefix(1).allSatisfy(Spelling.isCapital),
            let sibling = pool.symbols.child(name, of: scope), pool.symbols[sibling].type == type
        else { throw field.error("is delimited, which needs proto2 and a message of its name beside it") }
        return .group(index)
    }

    private mutating func link(_ service: ServiceDeclaration, in outer: Int) throws(SchemaError) {
        let scope = try pool.symbols.declare(service.name, as: .other, in: outer, at: service.place)
        for method in service.methods {
            try pool.symbols.declare(method.name, as: .other, in: scope, at: method.place)
            _ = try message(named: method.request.type, from: outer, at: method.place)
            _ = try message(named: method.response.type, from: outer, at: method.place)
        }
    }

    private func type(named name: String, from scope: Int, at place: Place) throws(SchemaError) -> FieldType {
        if let type = pool.symbols.type(named: name, from: scope) { return type }
        let isHidden = pool.symbols.type(named: "." + name, from: scope) != nil
        let fault =
            isHidden ? "is hidden by an inner name; write a dot before it" : "is neither defined nor imported"
        throw place.error("the type \(quotedText(name)) \(fault)")
    }

    private func message(named name: String, from scope: Int, at place: Place) throws(SchemaError) -> Int {
        guard let index = try type(named: name, from: scope, at: place).message,
            !pool.messages[index].isMapEntry
        else { throw place.error("the type \(quotedText(name)) is not a message") }
        return index
    }
}
