internal import Base
internal import SchemaFormat
internal import TextFormats

/// A file whose names are resolved.
struct LinkedFile {
    /// The ID of its segments in a pool.
    let id: Int
    /// The scope of its package, in the pool that it was linked in.
    let scope: Int
    /// The messages that the first message index selects from.
    var messages: [Int]
    /// The files that become visible to one that imports this file.
    var exportedFiles: Set<Int> = []
    /// The first of its imports that is not available. No type needs it.
    var missingImport: SchemaError?
}

/// Links a file after its imports, which come from the references or are built in.
struct ImportLoader {
    private struct LinkedImport {
        let statements: [ProtoFile.Import]
        /// The files that the statements stood for.
        let importIDs: [Int]
        let file: LinkedFile
        let types: Linker.FileTypes
    }

    private var footprint = Footprint()
    private let references: NameDictionary<String>
    private var linker = Linker()
    private var importedFileCount = 0
    private var loaded: NameDictionary<LinkedFile> = [:]
    /// The imports that are being loaded, the innermost last. After an error it leads to the faulty file.
    private var chain: [String] = []

    static func link(_ file: ProtoFile, references: [ReferencedSchema]) throws(SchemaError) -> (
        TypePool, LinkedFile, Footprint
    ) {
        var loader = ImportLoader(references: NameDictionary(references.map { ($0.name, $0.text) }) { $1 })
        do {
            let linked = try loader.link(file, imports: loader.load(file.distinctImports))
            let pool = loader.linker.completedPool()
            loader.footprint.ownByteCount = loader.linker.copiedByteCount
            return (pool, linked, loader.footprint)
        } catch {
            guard let path = loader.chain.last else { throw error }
            let reason = "in the import \(quotedText(path)), \(error)"
            if case .beyondLimit = error { throw .beyondLimit(reason) }
            throw .invalidSchema(reason)
        }
    }

    /// Parses .proto text or a descriptor in Base64. No declaration can be written with Base64's letters.
    static func parse(_ text: String) throws(SchemaError) -> ProtoFile {
        guard text.utf8.count <= SchemaLimits.textByteCount else {
            throw .beyondLimit("the schema has more than \(SchemaLimits.textByteCount) bytes")
        }
        let unwrapped = text.utf8.filter { $0 != UInt8(ascii: "\n") && $0 != UInt8(ascii: "\r") }
        guard let bytes = Base64.bytes(String(decoding: unwrapped, as: UTF8.self)) else {
            return try ProtoParser.parse(text)
        }
        // The registry stores the text, so a descriptor must pass the same checks and mean the same.
        return try ProtoParser.parse(ProtoPrinter.canonical(DescriptorReader.read(bytes)), hasPlaces: false)
    }

    private func text(of path: String) -> String? { references[path] ?? BuiltInFiles.text(of: path) }

    private mutating func load(_ statements: [ProtoFile.Import]) throws(SchemaError) -> [LinkedFile] {
        try statements.map { statement throws(SchemaError) in
            let imported = try load(statement)
            importedFileCount += imported.exportedFiles.count
            guard importedFileCount <= ProtobufLimits.importedFileCount else {
                throw statement.place.beyondLimit(
                    "files are imported more than \(ProtobufLimits.importedFileCount) times in all")
            }
            return imported
        }
    }

    private mutating func link(_ file: ProtoFile, imports: [LinkedFile]) throws(SchemaError) -> LinkedFile {
        var visible: Set<Int> = []
        var exported: Set<Int> = []
        var forwarded: [LinkedFile] = []
        for (statement, imported) in zip(file.distinctImports, imports) {
            visible.formUnion(imported.exportedFiles)
            guard statement.kind == .exported else { continue }
            exported.formUnion(imported.exportedFiles)
            forwarded.append(imported)
        }
        let missing = file.imports.first { text(of: $0.path) == nil }.map {
            $0.place.error(
                "the import \(quotedText($0.path)) is neither built in nor the name of a reference")
        }
        var linked: LinkedFile
        do {
            linked = try linker.link(file, importing: visible)
        } catch {
            throw missing ?? error
        }
        linked.missingImport = missing
        linked.exportedFiles = exported.union([linked.id])
        // Confluent's serializers let a file with nothing but one public import stand for the imported one.
        if linked.messages.isEmpty, file.members.enums.isEmpty, forwarded.count == 1 {
            linked.messages = forwarded[0].messages
        }
        return linked
    }

    private mutating func load(_ statement: ProtoFile.Import) throws(SchemaError) -> LinkedFile {
        let (path, place) = (statement.path, statement.place)
        if let linked = loaded[path] { return linked }
        try place.check(!chain.contains(path), "\(quotedText(path)) imports itself")
        guard chain.count < SchemaLimits.depth else {
            throw place.beyondLimit("imports are nested more than \(SchemaLimits.depth) deep")
        }
        // Missing imports count too, which no limit of the references bounds.
        guard loaded.count < 2 * SchemaLimits.referenceCount else {
            throw place.beyondLimit("more than \(2 * SchemaLimits.referenceCount) files are imported")
        }
        // Other registries accept an import without a reference, if only options use it.
        let text = text(of: path) ?? ";"
        chain.append(path)
        let linked = try load(ReferencedSchema(name: path, text: text))
        footprint.imports[linked.id] = text.utf8.count
        chain.removeLast()
        loaded[path] = linked
        return linked
    }

    /// A text is linked once for each combination of the files that it imports.
    private mutating func load(_ reference: ReferencedSchema) throws(SchemaError) -> LinkedFile {
        let firstKey = SharedImports.Key(.protobuf, reference, context: [])
        let first: LinkedImport? = SharedImports.find(firstKey)
        let file = first == nil ? try Self.parse(reference.text) : nil
        let statements: [ProtoFile.Import] = first?.statements ?? file?.distinctImports ?? []
        let imports = try load(statements)
        let ids = imports.map(\.id)
        let isFirst = first == nil || first?.importIDs == ids
        let key = isFirst ? firstKey : SharedImports.Key(.protobuf, reference, context: ids)
        if let known: LinkedImport = isFirst ? first : SharedImports.find(key) {
            try linker.add(known.types)
            return known.file
        }
        let parsed = if let file { file } else { try Self.parse(reference.text) }
        let linked = try link(parsed, imports: imports)
        SharedImports.keep(
            LinkedImport(statements: statements, importIDs: ids, file: linked, types: linker.current),
            for: key)
        return linked
    }
}
