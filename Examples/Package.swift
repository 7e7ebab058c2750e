// swift-tools-version: 6.2
import PackageDescription

// Small programs that use the client and the log library as another package does. Your package names the
// repository and a version:
//
//     .package(url: "https://github.com/…/dmq.git", from: "…")
//
// Here it is the folder above, or the one that tools/checks/examples names. Without traits the client needs
// only OpenSSL; `traits: ["LZ4", "Zstd"]` would add these codecs.
let dmq: Package.Dependency =
    if let url = Context.environment["DMQ_REPOSITORY"], let version = Context.environment["DMQ_VERSION"] {
        .package(url: url, exact: Version(stringLiteral: version), traits: [])
    } else {
        .package(name: "dmq", path: "..", traits: [])
    }

let client: Target.Dependency = .product(name: "DMQClient", package: "dmq")

let package = Package(
    name: "Examples",
    dependencies: [dmq],
    targets: [
        .executableTarget(name: "produce", dependencies: [client]),
        .executableTarget(name: "consume-group", dependencies: [client]),
        .executableTarget(name: "queue-worker", dependencies: [client]),
        .executableTarget(name: "transactional-copy", dependencies: [client]),
        .executableTarget(name: "typed-events", dependencies: [client]),
        .executableTarget(name: "avro-events", dependencies: [client]),
        .executableTarget(name: "event-log", dependencies: [.product(name: "DMQLog", package: "dmq")]),
        .testTarget(
            name: "EventTests", dependencies: [client, .product(name: "EmbeddedBroker", package: "dmq")]),
    ],
    swiftLanguageModes: [.v6]
)
