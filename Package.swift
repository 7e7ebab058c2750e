// swift-tools-version: 6.2
import PackageDescription

// The order of the targets is the order of the levels in docs/architecture.md: a module imports only what
// stands above it here. Tests/TidyTests holds the table of allowed imports and compares it with the sources.

// Without MemberImportVisibility: which module of the C library a type like `timespec` is said to come from
// depends on the order in which the compiler builds them, so that the same sources would build on one day and
// not on the next.
let strict: [SwiftSetting] = [
    .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("ExistentialAny"),
    .enableExperimentalFeature("Lifetimes"),
]

// Since tools version 6.2, SwiftPM accepts unsafe flags in a package that others depend on.

/// C sources of the data path are optimized in debug builds too.
let optimized: [CSetting] = [.unsafeFlags(["-O2"])]

/// Release builds leave out the checks of exclusive access at run time.
/// docs/decisions/0017-exclusive-access-is-checked-in-debug-builds.md says why.
let unchecked: [SwiftSetting] = [
    .unsafeFlags(["-enforce-exclusivity=unchecked"], .when(configuration: .release))
]

/// Release builds describe lines for backtraces and profiles, but no variables: most of those are optimized
/// away, and describing them takes time. The frontend gets the flag after SwiftPM's `-g`.
let linesOnly: [SwiftSetting] = [
    .unsafeFlags(["-Xfrontend", "-gline-tables-only"], .when(configuration: .release))
]

/// For all modules of the product.
let common = strict + unchecked + linesOnly

/// The trait of each system library that a program can do without. docs/client.md describes them.
let traits = ["CZlib": "Gzip", "CSnappy": "Snappy", "CLZ4": "LZ4", "CZstd": "Zstd", "CLiburing": "IOUring"]

/// The default trait defines the conditions of the others instead of enabling them: SwiftPM passes several
/// traits to the compiler in random order, so that each new build plan would compile everything again.
let allLibraries = "AllLibraries"
let conditions: [SwiftSetting] = traits.values.sorted().map { .define($0, .when(traits: [allLibraries])) }

func optional(_ name: String) -> Target.Dependency {
    .target(name: name, condition: traits[name].flatMap { .when(traits: [$0, allLibraries]) })
}

func library(_ name: String, _ dependencies: [Target.Dependency] = []) -> Target {
    .target(name: name, dependencies: dependencies, swiftSettings: common + conditions)
}

func executable(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    .executableTarget(name: name, dependencies: dependencies, swiftSettings: common)
}

/// Suites that spend their time in their own simulators. The others test optimized modules in release builds
/// too, but optimizing those suites themselves would take longer than running them.
let optimizedSuites: Set = ["BalancingTests", "ClusterTests", "RaftConsensusTests", "SimulationTests"]

func tests(
    _ name: String, _ dependencies: [Target.Dependency], exclude: [String] = [], resources: [Resource] = []
) -> Target {
    .testTarget(
        name: name, dependencies: dependencies, exclude: exclude, resources: resources,
        swiftSettings: strict
            + (optimizedSuites.contains(name)
                ? [] : [.unsafeFlags(["-Onone"], .when(configuration: .release))]))
}

let fuzzerDependencies: [Target.Dependency] = [
    "Base", "CommandLineKit", "OpenTelemetry", "TextFormats", "SystemIO", "RecordFormat", "Settings",
    "RemoteLog",
    "LogStorage", "KafkaProtocol", "ProtocolSchema",
    "ClusterMetadata", "RaftController", "Security", "SimulationKit", "ObjectStore", "Mirror",
]

// Tests/FuzzTests holds the fuzzers. Swift Testing runs them briefly with a harness of our own; tools/fuzz
// sets the variable and has the same files built as a program for libFuzzer.
let fuzzers: Target =
    Context.environment["DMQ_FUZZ"] == nil
    ? .testTarget(
        name: "FuzzTests", dependencies: fuzzerDependencies, exclude: ["LibFuzzer"], swiftSettings: strict)
    : .executableTarget(
        name: "dmq-fuzz", dependencies: fuzzerDependencies, path: "Tests/FuzzTests",
        exclude: ["FuzzHarnessTests.swift"], swiftSettings: strict)

let package = Package(
    name: "dmq",
    products: [
        .library(name: "DMQClient", targets: ["DMQClient"]),
        .library(name: "EmbeddedBroker", targets: ["EmbeddedBroker"]),
    ],
    traits: Set(([allLibraries] + traits.values).map { Trait(name: $0) })
        .union([.default(enabledTraits: [allLibraries])]),
    targets: [
        // Level 0: system libraries, C shims, vocabulary.
        .systemLibrary(name: "CLiburing", pkgConfig: "liburing", providers: [.apt(["liburing-dev"])]),
        .systemLibrary(name: "CLZ4", pkgConfig: "liblz4", providers: [.apt(["liblz4-dev"])]),
        .systemLibrary(name: "CZstd", pkgConfig: "libzstd", providers: [.apt(["libzstd-dev"])]),
        .systemLibrary(name: "CSnappy", providers: [.apt(["libsnappy-dev"])]),
        .systemLibrary(name: "CZlib", pkgConfig: "zlib", providers: [.apt(["zlib1g-dev"])]),
        .systemLibrary(
            name: "CMicrohttpd", pkgConfig: "libmicrohttpd", providers: [.apt(["libmicrohttpd-dev"])]),
        .systemLibrary(name: "COpenSSL", pkgConfig: "libcrypto", providers: [.apt(["libssl-dev"])]),
        .systemLibrary(name: "CSQLite", pkgConfig: "sqlite3", providers: [.apt(["libsqlite3-dev"])]),
        .systemLibrary(name: "CCurl"),
        .systemLibrary(name: "CExpat"),
        .systemLibrary(name: "CLinux"),
        .target(name: "CShims", cSettings: optimized),
        // The pages of the web console, which the compiler embeds.
        .target(name: "CConsole", exclude: ["Pages"]),
        library("Base"),
        library("Names"),

        // Level 1: system calls, and record batches.
        library("SystemIO", ["Base", optional("CLiburing"), "CLinux", "COpenSSL", "CShims"]),
        library(
            "RecordFormat",
            [
                "Base", "Names", optional("CLZ4"), optional("CZstd"), optional("CSnappy"), optional("CZlib"),
                "CShims",
            ]),

        // Level 1: JSON, properties files, sizes, durations and times as text; requests to web servers.
        library("TextFormats", ["Base", "Names"]),
        library("WebClient", ["CCurl"]),

        // Level 2: settings, command lines, and the messages of OpenTelemetry.
        library("Settings", ["Base", "TextFormats"]),
        library("CommandLineKit", ["Base", "TextFormats"]),
        library("OpenTelemetry", ["Names", "RecordFormat"]),

        // Level 2: the storage engine.
        library("LogStorage", ["Base", "TextFormats", "Names", "SystemIO", "RecordFormat"]),
        library("Transport", ["Base", "TextFormats", "SystemIO"]),

        // Level 2: identities and permissions.
        library("Security", ["Base", "TextFormats", "WebClient", "Names", "SystemIO", "COpenSSL"]),

        // Level 2: Raft, as a state machine without I/O.
        library("RaftConsensus", ["Base"]),

        // Level 2: the wire protocol, generated from its schemas by tools/schema.
        .target(
            name: "KafkaProtocol", dependencies: ["Base", "Names", "RecordFormat"], exclude: ["Schemas"],
            swiftSettings: common),

        // Level 3: the cluster's metadata.
        library(
            "ClusterMetadata",
            ["Base", "Names", "RecordFormat", "KafkaProtocol", "Security", "ClusterRules"]),

        // Level 3: placement, drain, health, lag and offset reset, as pure functions.
        library("ClusterRules", ["Base", "Names", "RecordFormat"]),

        // Level 3: buckets of S3, and folders that stand for them.
        library(
            "ObjectStore",
            [
                "Base", "Names", "TextFormats", "SystemIO", "RecordFormat", "Settings", "Security",
                "WebClient", "COpenSSL",
                "CExpat",
            ]),

        // Level 3: the delivery state of share partitions, as a state machine without I/O.
        library("Queues", ["Base", "Names", "RecordFormat", "KafkaProtocol"]),

        // Level 3: the balancer's planner, as a pure function.
        library("Balancing", ["Base", "Names", "RecordFormat"]),

        // Level 3: leaders, followers and in-sync replicas.
        library("Replication", ["Base", "Names", "SystemIO", "RecordFormat", "LogStorage"]),

        // Level 3: connections to nodes, and the client.
        library("NodeLinks", ["Base", "Names", "SystemIO", "Security", "KafkaProtocol", "Transport"]),
        .target(
            name: "DMQClient",
            dependencies: [
                "Base", "TextFormats", "Names", "SystemIO", "RecordFormat", "Security", "KafkaProtocol",
                "Transport",
                "NodeLinks",
            ], exclude: ["PublicInterface.txt"], swiftSettings: common),

        // Level 4: tiered storage: what to upload and delete, and the formats in the bucket.
        library(
            "RemoteLog",
            ["Base", "Names", "TextFormats", "SystemIO", "RecordFormat", "LogStorage", "ObjectStore"]),

        // Level 4: the controller, which changes the metadata.
        library(
            "RaftController",
            [
                "Base", "TextFormats", "Names", "SystemIO", "RecordFormat", "LogStorage", "Security",
                "KafkaProtocol",
                "ClusterMetadata", "ClusterRules", "RaftConsensus",
            ]),

        // Level 4: groups, committed offsets and transactions.
        library("Coordinators", ["Base", "Names", "RecordFormat", "KafkaProtocol", "Queues"]),

        // Level 4: the decisions of mirrors, as pure functions.
        library(
            "Mirror",
            [
                "Base", "Names", "RecordFormat", "KafkaProtocol", "Security", "ClusterMetadata",
                "ClusterRules",
            ]),

        // Level 5: the node.
        library(
            "Broker",
            [
                "Base", "OpenTelemetry", "TextFormats", "WebClient", "Names", "SystemIO", "RecordFormat",
                "ObjectStore", "RemoteLog",
                "LogStorage", "Settings", "KafkaProtocol",
                "Transport",
                "NodeLinks", "ClusterMetadata", "Replication", "RaftController", "Coordinators", "Security",
                "ClusterRules", "Balancing", "Mirror", "Queues",
            ]),

        // Level 5: what the commands that manage a cluster share, and draining a broker.
        library(
            "ClusterTools",
            [
                "Base", "Names", "SystemIO", "RecordFormat", "ClusterRules", "DMQClient", "KafkaProtocol",
                "ClusterMetadata", "Mirror",
            ]),

        // Level 6: backup and restore; export of metadata to SQLite.
        library(
            "ClusterBackup",
            [
                "Base", "TextFormats", "Names", "SystemIO", "RecordFormat", "Security", "DMQClient",
                "ClusterTools",
                "Settings", "ObjectStore", "RemoteLog",
            ]),
        library(
            "ClusterExport",
            [
                "Base", "TextFormats", "Names", "SystemIO", "RecordFormat", "Security", "ClusterRules",
                "DMQClient", "ClusterTools", "CSQLite",
            ]),

        // Level 6: a node for the tests of other programs.
        library("EmbeddedBroker", ["Base", "Names", "SystemIO", "RecordFormat", "Settings", "Broker"]),

        // Level 6: the REST interface.
        library(
            "AdminHTTP",
            [
                "Base", "TextFormats", "Names", "SystemIO", "RecordFormat", "Settings", "KafkaProtocol",
                "Transport",
                "Security",
                "ClusterRules", "DMQClient", "Broker", "CMicrohttpd", "CConsole", "Mirror",
            ]),

        // Level 6: the generator of KafkaProtocol.
        library("ProtocolSchema", ["Base"]),

        // Level 7: executables.
        executable(
            "dmq",
            [
                "Base", "CommandLineKit", "TextFormats", "Names", "SystemIO", "RecordFormat", "Settings",
                "Security", "DMQClient", "Broker",
                "AdminHTTP", "ClusterMetadata", "ClusterRules", "ClusterTools", "ClusterBackup",
                "ClusterExport", "ObjectStore", "KafkaProtocol", "Mirror",
            ]),
        executable("dmq-schema", ["ProtocolSchema"]),
        executable(
            "dmq-dump-log",
            [
                "Base", "CommandLineKit", "TextFormats", "Names", "SystemIO", "RecordFormat", "LogStorage",
                "KafkaProtocol", "ClusterMetadata",
                "ObjectStore", "RemoteLog",
            ]),
        executable(
            "dmq-bench",
            [
                "Base", "CommandLineKit", "TextFormats", "Names", "SystemIO", "RecordFormat", "LogStorage",
                "Security", "KafkaProtocol",
                "ClusterMetadata",
                "RaftController", "Balancing", "DMQClient", "CBaseline", "CAllocationCounter",
                "ObjectStore", "RemoteLog", "WebClient",
            ]),
        .target(
            name: "CBaseline", dependencies: ["CShims"], path: "Benchmarks/CBaseline",
            cSettings: optimized),
        .target(
            name: "CAllocationCounter", path: "Benchmarks/AllocationCounter",
            cSettings: optimized),

        // Tests, in the same order.
        .target(
            name: "SimulationKit", dependencies: ["Base", "SystemIO", "RecordFormat"],
            path: "Tests/SimulationKit",
            swiftSettings: strict),
        .target(name: "SimulationSeeds", path: "Tests/SimulationSeeds", swiftSettings: strict),
        tests("BaseTests", ["Base", "CommandLineKit", "TextFormats", "Names"]),
        tests(
            "SystemIOTests",
            ["Base", "TextFormats", "SystemIO", "CLinux", "SimulationKit", "CAllocationCounter"]),
        tests("RecordFormatTests", ["Base", "OpenTelemetry", "RecordFormat", "CAllocationCounter"]),
        tests("SettingsTests", ["Base", "Settings", "LogStorage"]),
        tests(
            "LogStorageTests",
            ["Base", "SystemIO", "RecordFormat", "LogStorage", "SimulationKit", "CAllocationCounter"]),
        tests(
            "ReplicationTests",
            ["Base", "SystemIO", "RecordFormat", "LogStorage", "Replication", "SimulationKit"]),
        tests("RaftConsensusTests", ["Base", "RaftConsensus", "SimulationSeeds"], exclude: ["Scenarios"]),
        tests("ObjectStoreTests", ["Base", "SystemIO", "ObjectStore", "SimulationKit"]),
        tests("SecurityTests", ["Base", "TextFormats", "SystemIO", "Security"]),
        tests("KafkaProtocolTests", ["Base", "RecordFormat", "KafkaProtocol", "ProtocolSchema"]),
        tests(
            "TransportTests", ["Base", "SystemIO", "Transport", "SimulationKit", "CAllocationCounter"]),
        tests(
            "ClusterMetadataTests",
            ["Base", "SystemIO", "RecordFormat", "Security", "KafkaProtocol", "ClusterMetadata"]),
        tests(
            "RaftControllerTests",
            [
                "Base", "SystemIO", "RecordFormat", "LogStorage", "Security", "KafkaProtocol",
                "ClusterMetadata", "RaftController", "RaftConsensus", "SimulationKit", "SimulationSeeds",
                "ClusterRules",
            ]),
        tests(
            "RemoteLogTests",
            ["Base", "SystemIO", "RecordFormat", "LogStorage", "ObjectStore", "RemoteLog", "SimulationKit"]),
        tests("ClusterRulesTests", ["RecordFormat", "ClusterRules"]),
        tests("BalancingTests", ["Base", "RecordFormat", "Balancing", "SimulationSeeds"]),
        tests(
            "ClusterToolsTests",
            [
                "DMQClient", "EmbeddedBroker", "ClusterTools", "ClusterBackup", "ClusterExport",
                "ObjectStore", "SimulationKit",
            ]),
        tests(
            "CoordinatorsTests",
            [
                "Base", "RecordFormat", "LogStorage", "KafkaProtocol", "Coordinators", "Queues",
                "SimulationSeeds",
            ]),
        tests(
            "BrokerTests",
            [
                "Base", "TextFormats", "SystemIO", "RecordFormat", "LogStorage", "Settings", "KafkaProtocol",
                "Transport", "NodeLinks", "ClusterMetadata", "Replication", "RaftController", "Coordinators",
                "Security", "Broker", "SimulationKit",
                "CAllocationCounter", "ProtocolSchema", "ClusterRules",
            ]),
        tests(
            "DMQClientTests",
            [
                "Base", "SystemIO", "Security", "RecordFormat", "KafkaProtocol", "Transport", "NodeLinks",
                "DMQClient", "EmbeddedBroker",
            ]),
        tests(
            "AdminHTTPTests", ["Base", "TextFormats", "RecordFormat", "ClusterRules", "Broker", "AdminHTTP"]),
        .target(name: "CStableHashing", path: "Tests/StableHashing"),
        tests(
            "ClusterTests",
            [
                "Base", "SystemIO", "RecordFormat", "LogStorage", "Settings", "KafkaProtocol", "Transport",
                "ObjectStore", "RemoteLog",
                "Security", "NodeLinks", "ClusterMetadata", "Replication", "RaftController", "Broker",
                "SimulationKit", "CStableHashing", "SimulationSeeds", "Mirror", "ClusterRules",
            ]),
        tests(
            "SimulationTests",
            ["Base", "SystemIO", "RecordFormat", "LogStorage", "SimulationKit", "SimulationSeeds"]),
        tests(
            "FormatTests", ["Base", "SystemIO", "RecordFormat", "LogStorage"], resources: [.copy("Golden")]),
        fuzzers,
        tests(
            "CommandTests",
            [
                "Base", "CommandLineKit", "TextFormats", "SystemIO", "RecordFormat", "KafkaProtocol",
                "LogStorage", "Settings", "dmq",
                "dmq-dump-log", "dmq-bench", "DMQClient", "ClusterTools",
            ]),
        .testTarget(name: "TidyTests", swiftSettings: strict + [.unsafeFlags(["-O"])]),
    ],
    swiftLanguageModes: [.v6]
)

/// The named targets and all that they depend on.
func closure(of names: [String], in targets: [Target]) -> Set<String> {
    var found: Set<String> = []
    var open = names
    while let name = open.popLast() {
        guard found.insert(name).inserted else { continue }
        for dependency in targets.first(where: { $0.name == name })?.dependencies ?? [] {
            switch dependency {
            case .byNameItem(let name, _), .targetItem(let name, _): open.append(name)
            default: break
            }
        }
    }
    return found
}

// SwiftPM builds every target for a run of any test. tools/test names the targets that it needs.
if let names = Context.environment["DMQ_TARGETS"] {
    let needed = closure(of: names.split(separator: " ").map(String.init), in: package.targets)
    package.targets.removeAll { !needed.contains($0.name) }
    package.products.removeAll { !needed.contains($0.name) }
}
