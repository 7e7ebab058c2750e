import Foundation
internal import SystemIO

/// Java's keystores, beginning with those that keytool has written for the system tests.
let keystoreFuzzers = [
    Fuzzer(
        name: "java-keystore",
        seeds: {
            let folder = URL(fileURLWithPath: #filePath + "/../../../SystemTests/keystores").standardized
            return ["node.jks", "trust.jks"].compactMap { name in
                try? [UInt8](Data(contentsOf: folder.appendingPathComponent(name)))
            }
        },
        run: { input in
            // Without a password the checksum does not stop a changed file.
            let source = TLSSource(setting: "fuzz", bytes: input)
            let store = try JavaKeystore(source, password: "")
            if let key = try? store.privateKey(password: "key-secret"), key.first != 0x30 {
                throw FuzzFailure("a damaged key has passed its checksum")
            }
            _ = try? JavaKeystore(source, password: "store-secret")
        })
]
