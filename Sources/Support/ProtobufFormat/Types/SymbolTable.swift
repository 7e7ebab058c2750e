internal import Base
internal import SchemaFormat

/// The tree of all declared names, with protoc's rules for finding them. A *scope* is the index of a symbol.
struct SymbolTable {
    enum Kind: Equatable {
        case package
        case type(FieldType)
        case extensionField
        /// A field, oneof, constant, service or method, which only occupies its name.
        case other
    }

    struct Symbol {
        let kind: Kind
        let name: String
        /// Nil for the package of its file, whose scope differs from table to table.
        let parent: Int?
        /// The first file that declares the symbol. Only a package can have several.
        let file: Int
        var children: NameDictionary<Int> = [:]

        var type: FieldType? { if case .type(let type) = kind { type } else { nil } }
    }

    /// The symbols of one file, which tables share.
    struct FileSymbols {
        let package: String
        let segment: SegmentedArray<Symbol>.Segment
        let outermost: NameDictionary<Int>
        let extensions: [Int: Field]
    }

    static let root = 0

    /// A package copies the names of small files, and of all files after these, to keep lookups short.
    private static let layerCount = 8
    private static let smallFileNameCount = 16

    private var symbols = SegmentedArray<Symbol>()
    /// A package's scope is its negated index here. Its layers are the `outermost` names of large imports.
    private var packageSymbols: [(symbol: Symbol, layers: [NameDictionary<Int>])] = [
        (Symbol(kind: .package, name: "", parent: root, file: 0), [])
    ]
    /// For each file, the declarations of extensions by their symbols, for the options that use them.
    private var extensions: [Int: [Int: Field]] = [:]
    /// For each file its package and the packages around that.
    private var packages: [Int: [Int]] = [:]
    private var file = 0
    private var package = ""
    private var outermost: NameDictionary<Int> = [:]
    private var visibleFiles: Set<Int> = []
    private var visiblePackages: Set<Int> = []

    subscript(index: Int) -> Symbol { index > 0 ? symbols[index] : packageSymbols[-index].symbol }

    var current: FileSymbols {
        FileSymbols(
            package: package, segment: symbols.current, outermost: outermost,
            extensions: extensions[file] ?? [:])
    }

    /// The names in packages that this table does not share.
    var copiedCount: Int { packageSymbols.reduce(0) { $0 + $1.symbol.children.count } }

    /// Begins the next file, and returns its scope. Lookups then find only its symbols and imported ones.
    mutating func beginFile(_ id: Int, package: String, importing files: Set<Int>) throws(SchemaError) -> Int
    {
        symbols.beginSegment(id: id)
        (self.package, outermost) = (package, [:])
        let scope = try declare(package: package, of: id)
        visibleFiles = files.union([id])
        visiblePackages = Set(visibleFiles.lazy.flatMap { [packages] in packages[$0] ?? [] })
        return scope
    }

    /// Adds a file that was linked in another table.
    mutating func add(_ other: FileSymbols) throws(SchemaError) {
        symbols.add(other.segment)
        let scope = try declare(package: other.package, of: other.segment.id)
        if !other.extensions.isEmpty { extensions[file] = other.extensions }
        if let existing = other.outermost.compactMap({ child($0.key, of: scope) }).min() {
            throw repetition(of: existing, at: .unknown)
        }
        if other.outermost.count > Self.smallFileNameCount,
            packageSymbols[-scope].layers.count < Self.layerCount
        {
            packageSymbols[-scope].layers.append(other.outermost)
        } else {
            for (name, index) in other.outermost { packageSymbols[-scope].symbol.children[name] = index }
        }
    }

    private mutating func declare(package: String, of id: Int) throws(SchemaError) -> Int {
        file = id
        var scopes: [Int] = []
        for part in Spelling.parts(package) {
            scopes.append(try declare(part, as: .package, in: scopes.last ?? Self.root, at: .unknown))
        }
        packages[id] = scopes
        return scopes.last ?? Self.root
    }

    private func repetition(of existing: Int, at place: Place) -> SchemaError {
        let origin = self[existing].file == file ? "" : " in an imported file"
        return place.error("\(quotedText(fullName(of: existing))) is already defined\(origin)")
    }

    @discardableResult
    mutating func declare(_ name: String, as kind: Kind, in scope: Int, at place: Place) throws(SchemaError)
        -> Int
    {
        if let existing = child(name, of: scope) {
            if kind == .package, self[existing].kind == .package { return existing }
            throw repetition(of: existing, at: place)
        }
        let isOutermost = kind != .package && scope <= 0
        let index = kind == .package ? -packageSymbols.count : symbols.nextIndex
        let symbol = Symbol(kind: kind, name: name, parent: isOutermost ? nil : scope, file: file)
        if kind == .package { packageSymbols.append((symbol, [])) } else { symbols.append(symbol) }
        if isOutermost { outermost[name] = index }
        if scope > 0 {
            symbols[scope].children[name] = index
        } else {
            packageSymbols[-scope].symbol.children[name] = index
        }
        guard (kind == .other ? name : fullName(of: index)).utf8.count <= ProtobufLimits.nameByteCount else {
            throw place.beyondLimit(
                "the full name of \(quotedText(name)) has more than \(ProtobufLimits.nameByteCount) bytes")
        }
        return index
    }

    mutating func define(_ symbol: Int, as field: Field) { extensions[file, default: [:]][symbol] = field }

    /// The declaration of an extension.
    func field(of symbol: Int) -> Field? { extensions[self[symbol].file]?[symbol] }

    func child(_ name: String, of scope: Int) -> Int? {
        if let index = self[scope].children[name] { return index }
        return scope > 0 ? nil : packageSymbols[-scope].layers.lazy.compactMap { $0[name] }.first
    }

    private func parent(of index: Int) -> Int {
        self[index].parent ?? packages[self[index].file]?.last ?? Self.root
    }

    func fullName(of index: Int) -> String {
        let (name, parent) = (self[index].name, parent(of: index))
        return parent == Self.root ? name : "\(fullName(of: parent)).\(name)"
    }

    /// The symbol of a name that has been declared in a scope.
    func declared(_ name: String, in scope: Int) -> Int {
        guard let index = child(name, of: scope) else { invariantFailed("\(name) was not declared") }
        return index
    }

    func descendant(_ parts: some Sequence<String>, of scope: Int) -> Int? {
        parts.reduce(scope) { (outer: Int?, part) in outer.flatMap { child(part, of: $0) } }
    }

    func type(named name: String, from scope: Int) -> FieldType? {
        if let scalar = ScalarType(rawValue: name) { return .scalar(scalar) }
        return find(name, from: scope) { $0.type != nil }.flatMap { self[$0].type }
    }

    /// The type of a name that the linker has accepted.
    func linkedType(named name: String, from scope: Int) -> FieldType {
        guard let type = type(named: name, from: scope) else { invariantFailed("\(name) was not linked") }
        return type
    }

    func extensionField(named name: String, from scope: Int) -> Int? {
        find(name, from: scope) { $0.kind == .extensionField }
    }

    /// Searches from the innermost scope outwards. The first part of a name decides: if the rest is missing
    /// there, the search ends.
    private func find(_ name: String, from start: Int, where fits: (Symbol) -> Bool) -> Int? {
        let parts = Spelling.parts(name)
        var scope = name.hasPrefix(".") ? Self.root : start
        while true {
            if let first = child(parts[0], of: scope), isVisible(first) {
                if parts.count == 1 {
                    if fits(self[first]) { return first }
                } else if self[first].kind == .package || self[first].type != nil {
                    guard let found = descendant(parts, of: scope), isVisible(found) else { return nil }
                    return fits(self[found]) ? found : nil
                }
            }
            if scope == Self.root { return nil }
            scope = parent(of: scope)
        }
    }

    private func isVisible(_ index: Int) -> Bool {
        visibleFiles.contains(self[index].file) || visiblePackages.contains(index)
    }
}
