import Foundation
import SystemIO
import Testing

@Suite struct WholeFileTests {
    @Test("a pipe is read to its end, and gives the same content to a second reader")
    func pipe() throws {
        let pipe = Pipe()
        try pipe.fileHandleForWriting.write(contentsOf: Data("a=1\n".utf8))
        try pipe.fileHandleForWriting.close()
        let path = "/dev/fd/\(pipe.fileHandleForReading.fileDescriptor)"
        for _ in 0..<2 { #expect(try WholeFile.read(path, maximumByteCount: 4) == Array("a=1\n".utf8)) }
        #expect(throws: IOError(.read, path, .fileTooLarge)) { try WholeFile.read(path, maximumByteCount: 3) }
        try pipe.fileHandleForReading.close()
    }

    @Test("a file is read again each time, up to the limit and no further")
    func file() throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("settings")
        for count in [0, 1, 200_000] {
            try Data(repeating: 7, count: count).write(to: URL(fileURLWithPath: path))
            #expect(try WholeFile.read(path, maximumByteCount: 200_000).count == count)
        }
        for long in [path, "/dev/zero"] {
            #expect(throws: IOError(.read, long, .fileTooLarge)) {
                try WholeFile.read(long, maximumByteCount: 199_999)
            }
        }
    }
}
