internal import Base
internal import SchemaFormat
internal import TextFormats

/// A file whose names are resolved.
struct LinkedFile {
    /// The scope of its package.
    let scope: Int
    /// The messages that the first message index selects from.
    var messages: [Int]
    /// The files that become visible to one that imports this file.
    var exportedFiles: Set<Int> = []
}

/// Links a file after its imports, which come from the references or are built in.
struct ImportLoader {
    private let references: NameDictionary<String>
    private var linker = Linker()
    private var importedFileCount = 0
    private var loaded: NameDictionary<LinkedFile> = [:]
    /// The imports that are being loaded, the innermost last. After an error it leads to the faulty file.
    private var chain: [String] = []

    static func link(_ file: ProtoFile, references: [ReferencedSchema]) throws(SchemaError) -> (
        TypePool, LinkedFile
    ) {
        var loader = ImportLoader(references: NameDictionary(references.map { ($0.name, $0.text) }) { $1 })
        do {
            let linked = try loader.link(file)
            return (loader.linker.completedPool(), linked)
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

    private mutating func link(_ file: ProtoFile) throws(SchemaError) -> LinkedFile {
        var visible: Set<Int> = []
        var exported: Set<Int> = []
        var forwarded: [LinkedFile] = []
        for statement in file.distinctImports {
            let imported = try load(statement)
            importedFileCount += imported.exportedFiles.count
            guard importedFileCount <= ProtobufLimits.importedFileCount else {
                throw statement.place.beyondLimit(
                    "files are imported more than \(ProtobufLimits.importedFileCount) times in all")
            }
            visible.formUnion(imported.exportedFiles)
            guard statement.kind == .exported else { continue }
            exported.formUnion(imported.exportedFiles)
            forwarded.append(imported)
        }
        var linked = try linker.link(file, importing: visible)
        linked.exportedFiles = exported.union([loaded.count])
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
        guard let text = references[path] ?? BuiltInFiles.text(of: path) else {
            throw place.error(
                "the import \(quotedText(path)) is neither built in nor the name of a reference")
        }
        chain.append(path)
        let linked = try link(Self.parse(text))
        chain.removeLast()
        loaded[path] = linked
        return linked
    }
}
