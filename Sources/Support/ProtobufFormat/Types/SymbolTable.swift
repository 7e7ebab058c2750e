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
        let parent: Int
        /// The first file that declares the symbol. Only a package can have several.
        let file: Int
        var children: NameDictionary<Int> = [:]

        var type: FieldType? { if case .type(let type) = kind { type } else { nil } }
    }

    static let root = 0

    private var symbols = [Symbol(kind: .package, name: "", parent: root, file: 0)]
    /// The declarations of extensions by their symbols, for the options that use them.
    var extensions: [Int: Field] = [:]
    private var file = 0
    private var visibleFiles: Set<Int> = []
    private var visiblePackages: Set<Int> = []
    /// For each file its package and the packages around that.
    private var packages: [[Int]] = []

    subscript(index: Int) -> Symbol { symbols[index] }

    /// Begins the next file, and returns its scope. Lookups then find only its symbols and imported ones.
    mutating func beginFile(package: String, importing files: Set<Int>) throws(SchemaError) -> Int {
        file = packages.count
        var scopes: [Int] = []
        for part in Spelling.parts(package) {
            scopes.append(try declare(part, as: .package, in: scopes.last ?? Self.root, at: .unknown))
        }
        packages.append(scopes)
        visibleFiles = files.union([file])
        visiblePackages = Set(visibleFiles.lazy.flatMap { [packages] in packages[$0] })
        return scopes.last ?? Self.root
    }

    @discardableResult
    mutating func declare(_ name: String, as kind: Kind, in scope: Int, at place: Place) throws(SchemaError)
        -> Int
    {
        if let existing = symbols[scope].children[name] {
            if kind == .package, symbols[existing].kind == .package { return existing }
            let origin = symbols[existing].file == file ? "" : " in an imported file"
            throw place.error("\(quotedText(fullName(of: existing))) is already defined\(origin)")
        }
        let index = symbols.count
        symbols[scope].children[name] = index
        symbols.append(Symbol(kind: kind, name: name, parent: scope, file: file))
        guard (kind == .other ? name : fullName(of: index)).utf8.count <= ProtobufLimits.nameByteCount else {
            throw place.beyondLimit(
                "the full name of \(quotedText(name)) has more than \(ProtobufLimits.nameByteCount) bytes")
        }
        return index
    }

    func fullName(of index: Int) -> String {
        let symbol = symbols[index]
        return symbol.parent == Self.root ? symbol.name : "\(fullName(of: symbol.parent)).\(symbol.name)"
    }

    /// The symbol of a name that has been declared in a scope.
    func declared(_ name: String, in scope: Int) -> Int {
        guard let index = symbols[scope].children[name] else { invariantFailed("\(name) was not declared") }
        return index
    }

    func descendant(_ parts: some Sequence<String>, of scope: Int) -> Int? {
        parts.reduce(scope) { (outer: Int?, part) in outer.flatMap { symbols[$0].children[part] } }
    }

    func type(named name: String, from scope: Int) -> FieldType? {
        if let scalar = ScalarType(rawValue: name) { return .scalar(scalar) }
        return find(name, from: scope) { $0.type != nil }.flatMap { symbols[$0].type }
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
            if let first = symbols[scope].children[parts[0]], isVisible(first) {
                if parts.count == 1 {
                    if fits(symbols[first]) { return first }
                } else if symbols[first].kind == .package || symbols[first].type != nil {
                    guard let found = descendant(parts, of: scope), isVisible(found) else { return nil }
                    return fits(symbols[found]) ? found : nil
                }
            }
            if scope == Self.root { return nil }
            scope = symbols[scope].parent
        }
    }

    private func isVisible(_ index: Int) -> Bool {
        visibleFiles.contains(symbols[index].file) || visiblePackages.contains(index)
    }
}
