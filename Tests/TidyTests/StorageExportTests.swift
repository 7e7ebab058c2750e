import Testing

private let listPath = "Sources/Storage/LogStorage/Exports.txt"

/// Differences between the types that `LogStorage` exports and the list of them.
func storageExportFaults(_ files: [ProjectFile], list: String) -> [Fault] {
    let declaration =
        /^(?:@\w+ +)*(?:public|package) +(?:\w+ +)*?(?:class|struct|enum|protocol|typealias) +(\w+)/
    var unseen = Set(list.split(separator: "\n").filter { !$0.hasPrefix("#") })
    var faults: [Fault] = []
    for file in files where file.target == "LogStorage" {
        for (number, line) in file.code.enumerated() where line.utf8.first != UInt8(ascii: " ") {
            guard let name = line.prefixMatch(of: declaration)?.1, unseen.remove(name) == nil else {
                continue
            }
            faults.append(
                Fault(
                    path: file.path, line: number + 1,
                    message: "make \(name) internal, or add it to \(listPath)"))
        }
    }
    return faults + unseen.sorted().map { Fault(path: listPath, line: 0, message: "\($0) is not exported") }
}

@Suite struct StorageExportTests {
    @Test("the storage engine exports the types of its list, and no others")
    func exports() { expectNone(storageExportFaults(Repository.sources, list: Repository.text(listPath))) }

    @Test("a type that is not listed, and a listed one that is not exported, are found")
    func findsDifferences() {
        let file = ProjectFile(
            path: "Sources/Storage/LogStorage/A.swift",
            text: "public final class A {\n    public enum Nested {}\n}\npackage struct B {}\nstruct C {}")
        #expect(storageExportFaults([file], list: "# Types\nA\nB\n") == [])
        #expect(storageExportFaults([file], list: "A\nC\n").map(\.line) == [4, 0])
    }
}
