import Foundation
import Testing

/// An `import` line.
struct ImportLine: Equatable {
    let module: String
    let line: Int
}

func importLines(in code: [String]) -> [ImportLine] {
    let pattern =
        #/
        ^\s* (@\w+\s+)* ((public|package|internal|fileprivate|private)\s+)? import\s+
        ((struct|class|enum|func|var|let|typealias|protocol)\s+)? (?<module>\w+)
        /#
    return code.enumerated().compactMap { number, line in
        guard line.holds("import") else { return nil }
        return line.firstMatch(of: pattern).map { ImportLine(module: String($0.module), line: number + 1) }
    }
}

/// The targets that a package manifest declares, with the dependencies of each. Understands the few forms
/// that ours uses; a target that it cannot read is missed, and its folder is then reported as no target.
func declaredTargets(in manifest: String) -> [String: [String]] {
    func words(_ list: Substring) -> [String] { list.matches(of: /"([^"]+)"/).map { String($0.1) } }
    var named: [Substring: [String]] = [:]
    for match in manifest.matches(of: /let (\w+): \[Target\.Dependency\] = \[([^\]]*)\]/) {
        named[match.1] = words(match.2)
    }
    var targets: [String: [String]] = [:]
    let short = /\b(library|executable|tests)\(\s*"([^"]+)"(,\s*\[([^\]]*)\])?/
    for match in manifest.matches(of: short) { targets[String(match.2)] = words(match.4 ?? "") }
    let long =
        #/
        \.(systemLibrary|target|testTarget)\(\s* name:\s*"([^"]+)"
        (,\s*dependencies:\s*(\[([^\]]*)\]|(\w+)))?
        /#
    for match in manifest.matches(of: long) {
        targets[String(match.2)] = match.6.flatMap { named[$0] } ?? words(match.5 ?? "")
    }
    return targets
}

/// The folders that a package manifest takes sources from: those it names, and for each target those of its
/// name.
func declaredFolders(in manifest: String) -> [String] {
    let named = manifest.matches(of: /\bpath:\s*"([^"]+)"/).map { String($0.1) }
    let layered = manifest.split(separator: " layer(").dropFirst().flatMap { part -> [String] in
        guard let layer = part.prefixMatch(of: /\s*"(\w+)"/)?.1 else { return [] }
        return declaredTargets(in: String(part)).keys.map { "Sources/\(layer)/\($0)" }
    }
    return named + layered + declaredTargets(in: manifest).keys.map { "Tests/\($0)" }
}

/// The targets of Package.swift, which alone states the graph of imports.
let packageTargets = declaredTargets(in: Repository.text("Package.swift"))

/// The targets that may import a module of the toolchain, besides the suites of tests. Every target may
/// import Synchronization.
private let toolchainImporters: [String: [String]] = [
    "Glibc": ["SystemIO", "LoadGenerator", "SimulationKit"],
    "FoundationEssentials": ["DMQClient", "DMQProgram"],
    // All of Foundation would bring ICU, which doubles a program and adds to its idle memory.
    "Foundation": ["dmq-schema", "SimulationSeeds"],
]

/// Imports that the manifest does not declare, and forbidden imports of the toolchain's modules.
func importFaults(_ files: [ProjectFile], targets: [String: [String]]) -> [Fault] {
    let ownModules = Set(targets.keys.map(moduleName))
    return files.flatMap { file -> [Fault] in
        guard let target = file.target, let declared = targets[target]?.map(moduleName) else { return [] }
        return importLines(in: file.code).compactMap { found in
            if ownModules.contains(found.module) {
                let message = "Package.swift does not declare that \(target) depends on \(found.module)"
                return declared.contains(found.module)
                    ? nil : Fault(path: file.path, line: found.line, message: message)
            }
            let isAllowed =
                found.module == "Synchronization" || target.hasSuffix("Tests")
                || toolchainImporters[found.module]?.contains(target) == true
            return isAllowed
                ? nil
                : Fault(
                    path: file.path, line: found.line, message: "\(target) may not import \(found.module)")
        }
    }
}

/// The layers of Sources that each layer may use, with all that those may use in turn.
private let usedLayers: [String: [String]] = [
    "CLibraries": [], "Support": ["CLibraries"], "Storage": ["Support", "Network"], "Network": ["Storage"],
    "Cluster": ["Network"], "Features": ["Cluster"], "Services": ["Node"], "Node": ["Features", "Services"],
    "Client": ["Network"], "Admin": ["Client", "Features"], "Programs": ["Admin", "Node"],
]

/// Dependencies against the order of the layers. The package manager itself refuses cycles of modules.
func layerFaults(_ files: [ProjectFile], targets: [String: [String]]) -> [Fault] {
    var layers: [String: String] = [:]
    for file in files where file.path.hasPrefix("Sources/") {
        if let target = file.target { layers[target] = String(file.path.split(separator: "/")[1]) }
    }
    return layers.sorted { $0.key < $1.key }.flatMap { target, layer in
        var allowed: Set<String> = [layer]
        for _ in usedLayers { allowed.formUnion(allowed.flatMap { usedLayers[$0] ?? [] }) }
        return (targets[target] ?? []).filter { !allowed.contains(layers[$0] ?? layer) }.map {
            Fault(path: "Package.swift", line: 0, message: "the layer of \(target) may not use that of \($0)")
        }
    }
}

/// Declared dependencies of libraries and programs that no file imports.
func unusedDependencyFaults(_ files: [ProjectFile], targets: [String: [String]]) -> [Fault] {
    var imported: [String: Set<String>] = [:]
    for file in files {
        if let target = file.target {
            imported[target, default: []].formUnion(importLines(in: file.code).map(\.module))
        }
    }
    return targets.sorted { $0.key < $1.key }.flatMap { target, dependencies in
        guard let modules = imported[target] else { return [Fault]() }
        return dependencies.filter { !modules.contains(moduleName($0)) }.map {
            Fault(path: "Package.swift", line: 0, message: "\(target) depends on \($0) and never imports it")
        }
    }
}

/// Files that sort with the standard library's functions, which are slow to compile: see SharedSort.swift.
func unsharedSortFaults(_ files: [ProjectFile], targets: [String: [String]]) -> [Fault] {
    files.compactMap { file in
        guard let target = file.target, targets[target]?.contains("Base") == true,
            // Generated code sorts only in functions that are not optimized.
            !file.path.holds("/Generated/"),
            let line = file.code.firstIndex(where: {
                $0.holds("sort") && $0.contains(/\bsort(ed)?(\(| \{)/.wordBoundaryKind(.simple))
            }),
            !importLines(in: file.code).contains(where: { $0.module == "Base" })
        else { return nil }
        return Fault(path: file.path, line: line + 1, message: "import Base, whose sorting compiles faster")
    }
}

private func moduleName(_ target: String) -> String { target.replacing("-", with: "_") }

@Suite struct ImportTests {
    @Test("every import is declared in Package.swift, or is an allowed module of the toolchain")
    func imports() {
        #expect(Repository.swiftFiles.count > 20)
        expectNone(importFaults(Repository.swiftFiles, targets: packageTargets))
    }

    @Test("dependencies follow the order of the layers")
    func layers() { expectNone(layerFaults(Repository.files, targets: packageTargets)) }

    @Test("no library or program depends on a module that it does not import")
    func unused() {
        expectNone(unusedDependencyFaults(Repository.sources, targets: packageTargets))
    }

    @Test("files that sort import Base")
    func sorting() {
        expectNone(unsharedSortFaults(Repository.sources, targets: packageTargets))
        let files = ["", "import Base\n"].map {
            ProjectFile(path: "Sources/Node/A/A.swift", text: $0 + "a.sorted()")
        }
        #expect(unsharedSortFaults(files, targets: ["A": ["Base"]]).map(\.line) == [1])
    }

    @Test(
        "an undeclared and a forbidden import are found",
        arguments: [
            ("internal import Low", "High", 0), ("@testable import Low", "Other", 1),
            ("public import High", "Low", 1), ("  import Foundation", "High", 1),
            ("import struct Foundation.Date", "High", 1), ("import Synchronization", "High", 0),
            ("// import Foundation", "High", 0), ("import Glibc", "SystemIO", 0), ("import Glibc", "Low", 1),
        ])
    func findsBadImports(text: String, target: String, count: Int) {
        let file = ProjectFile(path: "Sources/Node/\(target)/A.swift", text: text)
        let targets = ["Low": [], "High": ["Low"], "Other": [], "SystemIO": []]
        #expect(importFaults([file], targets: targets).count == count)
    }

    @Test("a dependency against the order of the layers, and an unused one, are found")
    func findsBadDependencies() {
        func faults(_ layer: String) -> [String] {
            let files = ["Admin/A", "\(layer)/B"].map { ProjectFile(path: "Sources/\($0)/A.swift", text: "") }
            return layerFaults(files, targets: ["A": ["B"], "B": []]).map(\.message)
        }
        #expect(faults("Client") == [] && faults("Admin") == [] && faults("Support") == [])
        #expect(faults("Node") == ["the layer of A may not use that of B"])
        #expect(faults("Else").count == 1)
        let unused = unusedDependencyFaults(
            [ProjectFile(path: "Sources/Node/A/A.swift", text: "import C")], targets: ["A": ["B", "C"]])
        #expect(unused.map(\.message) == ["A depends on B and never imports it"])
    }

    @Test("the manifest's forms of targets are read")
    func readsManifests() {
        let targets = declaredTargets(
            in: """
                let shared: [Target.Dependency] = ["A", "B"]
                library("A"), library("B", ["A"]),
                tests(
                    "BTests", ["A", "B"], resources: [.copy("Data")]),
                .systemLibrary(name: "CX", pkgConfig: "x"),
                .target(
                    name: "C", dependencies: ["A"], path: "Else"),
                .testTarget(name: "D", dependencies: shared, exclude: ["E"])
                """)
        #expect(declaredFolders(in: #"library("A"), .target(name: "C", path: "Else")"#).contains("Else"))
        #expect(declaredFolders(in: #"[ layer("L", library("A"))"#) == ["Sources/L/A", "Tests/A"])
        #expect(
            targets == ["A": [], "B": ["A"], "BTests": ["A", "B"], "CX": [], "C": ["A"], "D": ["A", "B"]])
    }
}
