internal import Base

/// Rewrites a linked file so that equivalent ones are printed alike: names become absolute, and imports,
/// options, fields and constants are sorted. Messages keep their order, which their indexes depend on.
struct Normalizer {
    let pool: TypePool
    let scope: Int

    func normalized(_ original: ProtoFile) -> ProtoFile {
        var file = original
        if file.syntax == .proto2 { file.syntax = nil }
        file.imports = file.distinctImports.sorted { $0.path < $1.path }
        file.options = options(file.options)
        file.members = members(file.members)
        file.services = file.services.map(service)
        return file
    }

    private func options(_ options: [Option]) -> [Option] {
        OptionNormalizer(pool: pool, scope: scope).normalized(options)
    }

    private func absoluteName(_ name: String) -> String {
        pool.absoluteName(of: pool.symbols.linkedType(named: name, from: scope))
    }

    /// - Parameter entries: the names of map entries that their fields imply from now on.
    private func members(_ members: Members, without entries: NameSet = []) -> Members {
        let blocks = members.extends.filter { !$0.fields.isEmpty }.grouped { absoluteName($0.target) }
        return Members(
            messages: members.messages.filter { !entries.contains($0.name) }.map(message),
            enums: members.enums.map(enumeration),
            extends: blocks.map {
                ExtendBlock(target: absoluteName($0[0].target), fields: fields($0.flatMap(\.fields)))
            })
    }

    private func message(_ original: MessageDeclaration) -> MessageDeclaration {
        let inner = Normalizer(pool: pool, scope: pool.symbols.declared(original.name, in: scope))
        let fields = inner.fields(original.fields)
        let oneofs = original.oneofs.map {
            OneofDeclaration(
                name: $0.name, options: inner.options($0.options), fields: inner.fields($0.fields))
        }
        return MessageDeclaration(
            name: original.name, options: inner.options(original.options), fields: fields,
            oneofs: oneofs.sorted { $0.fields[0].number < $1.fields[0].number },
            reserved: ranges(original.reserved), extensionRanges: inner.ranges(original.extensionRanges),
            members: inner.members(
                original.members, without: NameSet(fields.compactMap(\.impliedMessage?.name))))
    }

    private func fields(_ fields: [FieldDeclaration]) -> [FieldDeclaration] {
        fields.map(field).sorted { $0.number < $1.number }
    }

    private func field(_ original: FieldDeclaration) -> FieldDeclaration {
        var field = original
        field.options = options(field.options)
        if case .group(let body) = field.content {
            field.content = .group(message(body))
            return field
        }
        let type = pool.symbols.linkedType(named: field.typeName, from: scope)
        field.content = .named(pool.absoluteName(of: type))
        guard let (key, value) = pool.mapEntry(type) else { return field }
        var map = field
        map.label = nil
        map.content = .map(key: pool.absoluteName(of: key.type), value: pool.absoluteName(of: value.type))
        // An entry with another name than the implied one must stay, because that name could be taken.
        return pool.symbols[scope].children[map.typeName].flatMap { pool.symbols[$0].type } == type
            ? map : field
    }

    /// Gives each range and name a statement of its own.
    private func ranges(_ statements: [RangeStatement]) -> [RangeStatement] {
        var single: [RangeStatement] = []
        for statement in statements {
            let options = options(statement.options)
            for var numbers in statement.numbers {
                if numbers.last == numbers.first { numbers.last = nil }
                single.append(RangeStatement(numbers: [numbers], options: options))
            }
        }
        single.sort { $0.numbers[0].first < $1.numbers[0].first }
        return single + statements.flatMap(\.names).sorted().map { RangeStatement(names: [$0]) }
    }

    private func enumeration(_ original: EnumDeclaration) -> EnumDeclaration {
        let constants = original.constants.map {
            EnumDeclaration.Constant(name: $0.name, number: $0.number, options: options($0.options))
        }
        return EnumDeclaration(
            name: original.name, options: options(original.options),
            constants: constants.sorted {
                $0.number == $1.number ? $0.name < $1.name : $0.number < $1.number
            },
            reserved: ranges(original.reserved))
    }

    private func service(_ original: ServiceDeclaration) -> ServiceDeclaration {
        var service = ServiceDeclaration(name: original.name, options: options(original.options))
        for var method in original.methods {
            method.request.type = absoluteName(method.request.type)
            method.response.type = absoluteName(method.response.type)
            method.options = options(method.options)
            service.methods.append(method)
        }
        return service
    }
}

/// Sorts options, and joins the statements that set parts of the same one.
private struct OptionNormalizer {
    let pool: TypePool
    let scope: Int

    func normalized(_ options: [Option]) -> [Option] {
        let named = options.map { Option(key: qualified($0.key), path: $0.path, value: $0.value) }
        return named.grouped(by: \.key.inName).sorted { $0[0].key.name < $1[0].key.name }.flatMap(joined)
    }

    private func joined(_ same: [Option]) -> [Option] {
        let key = same[0].key
        guard let (field, types) = declaration(of: key) else {
            return same.map {
                Option(key: key, path: $0.path, value: normalized($0.value, of: nil, in: pool))
            }
        }
        return merged(same.map(\.wholeValue), of: field, in: types).map { Option(key: key, value: $0) }
    }

    /// Confluent's options are known even to a file that does not import them.
    private func declaration(of key: Option.Key) -> (Field, TypePool)? {
        guard key.isExtension else { return nil }
        if let symbol = pool.symbols.extensionField(named: key.name, from: scope) {
            return pool.symbols.field(of: symbol).map { ($0, pool) }
        }
        let builtIn = BuiltInFiles.descriptorTypes
        let symbol = builtIn.symbols.extensionField(named: key.name, from: SymbolTable.root)
        return symbol.flatMap { builtIn.symbols.field(of: $0) }.map { ($0, builtIn) }
    }

    private func qualified(_ key: Option.Key) -> Option.Key {
        guard key.isExtension, let symbol = pool.symbols.extensionField(named: key.name, from: scope) else {
            return key
        }
        let name = pool.symbols.fullName(of: symbol)
        let isHidden = pool.symbols.extensionField(named: name, from: scope) != symbol
        return Option.Key(name: isHidden ? "." + name : name, isExtension: true)
    }

    /// For a field that is not repeated, messages are merged, and of other values the last one counts.
    private func merged(_ values: [Option.Value], of field: Field?, in types: TypePool) -> [Option.Value] {
        guard field?.isRepeated == false, let last = values.last else {
            return values.map { normalized($0, of: field, in: types) }
        }
        let whole: Option.Value = last.entries == nil ? last : .message(values.flatMap { $0.entries ?? [] })
        return [normalized(whole, of: field, in: types)]
    }

    private func normalized(_ value: Option.Value, of field: Field?, in types: TypePool) -> Option.Value {
        switch value {
        case .string: return value
        case .word(let word): return .word(Spelling.normalizedNumber(word))
        case .list(let items): return .list(items.map { normalized($0, of: field, in: types) })
        case .message(let entries):
            let named: [Option.Entry] = entries.map { (qualified($0.key), $0.value) }
            var result: [Option.Entry] = []
            for same in named.grouped(by: \.key.inValue) {
                let key = same[0].key
                let inner = field?.type.message.flatMap { types.messages[$0].field(named: key.inValue) }
                let items = merged(same.flatMap(\.value.items), of: inner, in: types)
                if !items.isEmpty { result.append((key, items.count == 1 ? items[0] : .list(items))) }
            }
            return .message(result.sorted { $0.key.inValue < $1.key.inValue })
        }
    }
}
