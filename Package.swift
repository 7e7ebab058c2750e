// swift-tools-version: 6.2
import PackageDescription

// This file is long because a manifest cannot be split.
// It alone states the graph of imports. Tests/TidyTests compares the sources and the layers with it.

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
/// docs/decisions/0020-builds.md says why.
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

/// The trait of each system library that a program can do without. docs/reference/client.md describes them.
let traits = ["CZlib": "Gzip", "CSnappy": "Snappy", "CLZ4": "LZ4", "CZstd": "Zstd", "CLiburing": "IOUring"]

/// The default trait defines the conditions of the others instead of enabling them: SwiftPM passes several
/// traits to the compiler in random order, so that each new build plan would compile everything again.
let allLibraries = "AllLibraries"
let conditions: [SwiftSetting] = traits.values.sorted().map { .define($0, .when(traits: [allLibraries])) }

func optional(_ name: String) -> Target.Dependency {
    .target(name: name, condition: traits[name].flatMap { .when(traits: [$0, allLibraries]) })
}

/// Modules that release builds do not optimize, because they handle no records and serve no requests.
/// docs/decisions/0020-builds.md has the rule and the measurements.
let unoptimizedModules: Set = ["AdminCommands", "ClusterDefinition"]

/// Without the second flag, another process would check all declarations and expand all macros again.
let unoptimized: [SwiftSetting] = [
    .unsafeFlags(["-Onone", "-no-emit-module-separately-wmo"], .when(configuration: .release))
]

func library(_ name: String, _ dependencies: [Target.Dependency] = [], exclude: [String] = []) -> Target {
    .target(
        name: name, dependencies: dependencies, exclude: exclude,
        swiftSettings: common + conditions + (unoptimizedModules.contains(name) ? unoptimized : []))
}

/// Release programs contain Swift's runtime. `--static-swift-stdlib` does the same, but cannot build tests,
/// because Swift Testing has no static library. No test may depend on an executable: it would inherit these.
let staticRuntime: [LinkerSetting] = [
    // The three libraries are dependencies of the static FoundationEssentials.
    .unsafeFlags(
        ["-static-stdlib", "-l_FoundationCShims", "-l_FoundationCollections", "-lswiftSynchronization"],
        .when(configuration: .release)),
    // Swift exports all symbols of a static program, which keeps unused code and slows every start.
    .unsafeFlags(["-Xlinker", "--no-export-dynamic"], .when(configuration: .release)),
]

func executable(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    .executableTarget(
        name: name, dependencies: dependencies, swiftSettings: common,
        linkerSettings: name == "dmq-schema" ? [] : staticRuntime)
}

/// Suites that spend their time in their own simulators. The others test optimized modules in release builds
/// too, but optimizing those suites themselves would take longer than running them.
let optimizedSuites: Set = ["BalancingTests", "ClusterTests", "RaftConsensusTests", "SimulationTests"]

/// Tests need no line tables, because their failures name lines anyway. SwiftPM indexes them in release
/// builds too, and would index Foundation with them.
let forTests: [SwiftSetting] =
    strict + [
        .unsafeFlags(
            ["-Xfrontend", "-gnone", "-index-ignore-system-modules"], .when(configuration: .release))
    ]

func tests(
    _ name: String, _ dependencies: [Target.Dependency], exclude: [String] = [], resources: [Resource] = []
) -> Target {
    .testTarget(
        name: name, dependencies: dependencies, exclude: exclude, resources: resources,
        swiftSettings: forTests + (optimizedSuites.contains(name) ? [] : unoptimized))
}

let fuzzerDependencies: [Target.Dependency] = [
    "Base", "CommandLineKit", "OpenTelemetry", "TextFormats", "SystemIO", "RecordFormat", "Settings",
    "RemoteLog", "SchemaFormat", "JSONSchemaFormat", "AvroFormat", "Schemas", "RecordForm",
    "LogStorage", "KafkaProtocol", "ProtocolSchema", "ProtobufFormat", "ProtobufWire",
    "ClusterMetadata", "RaftController", "Security", "SimulationKit", "ObjectStore", "Mirror", "Replication",
]

// Tests/FuzzTests holds the fuzzers. Swift Testing runs them briefly with a harness of our own;
// tools/checks/fuzz sets the variable and has the same files built as a program for libFuzzer.
let fuzzers: Target =
    Context.environment["DMQ_FUZZ"] == nil
    ? .testTarget(
        name: "FuzzTests", dependencies: fuzzerDependencies, exclude: ["LibFuzzer"], swiftSettings: forTests)
    : .executableTarget(
        name: "dmq-fuzz", dependencies: fuzzerDependencies, path: "Tests/FuzzTests",
        exclude: ["FuzzHarnessTests.swift"], swiftSettings: strict)

/// Places targets in the folder of their layer. docs/internals/architecture.md describes the layers.
func layer(_ name: String, _ targets: Target...) -> [Target] {
    for target in targets { target.path = "Sources/\(name)/\(target.name)" }
    return targets
}

let layers: [[Target]] = [
    // System libraries, and the C code that Swift needs to call them.
    layer(
        "CLibraries",
        .systemLibrary(name: "CLiburing", pkgConfig: "liburing", providers: [.apt(["liburing-dev"])]),
        .systemLibrary(name: "CLZ4", pkgConfig: "liblz4", providers: [.apt(["liblz4-dev"])]),
        .systemLibrary(name: "CZstd", pkgConfig: "libzstd", providers: [.apt(["libzstd-dev"])]),
        .systemLibrary(name: "CSnappy", providers: [.apt(["libsnappy-dev"])]),
        .systemLibrary(name: "CZlib", pkgConfig: "zlib", providers: [.apt(["zlib1g-dev"])]),
        .systemLibrary(
            name: "CMicrohttpd", pkgConfig: "libmicrohttpd", providers: [.apt(["libmicrohttpd-dev"])]),
        .systemLibrary(name: "COpenSSL", pkgConfig: "libcrypto", providers: [.apt(["libssl-dev"])]),
        .systemLibrary(name: "CSQLite", pkgConfig: "sqlite3", providers: [.apt(["libsqlite3-dev"])]),
        .systemLibrary(name: "CYAML", pkgConfig: "yaml-0.1", providers: [.apt(["libyaml-dev"])]),
        .systemLibrary(name: "CCurl"),
        .systemLibrary(name: "CExpat"),
        .systemLibrary(name: "CKerberos"),
        .systemLibrary(name: "CPCRE2"),
        .systemLibrary(name: "CLinux"),
        .target(name: "CShims", cSettings: optimized)),

    // What knows nothing of brokers: system calls, text formats, settings and command lines.
    layer(
        "Support",
        library("Base"),
        library("Names"),
        library("TextFormats", ["Base", "Names"]),
        library("SystemIO", ["Base", optional("CLiburing"), "CLinux", "COpenSSL", "CShims"]),
        library("Settings", ["Base", "TextFormats", "SystemIO"]),
        library("CommandLineKit", ["Base", "TextFormats"]),
        library("YAMLFormat", ["Base", "CYAML", "Names", "TextFormats"]),
        library("WebClient", ["CCurl"]),
        library("KerberosLibrary", ["Base", "CKerberos"]),
        library("SchemaFormat", ["Base", "Names", "TextFormats"]),
        library("AvroFormat", ["Base", "Names", "TextFormats", "SchemaFormat"]),
        library("ProtobufWire"),
        library("ProtobufFormat", ["Base", "Names", "ProtobufWire", "TextFormats", "SchemaFormat"]),
        library("JSONSchemaFormat", ["Base", "Names", "TextFormats", "SchemaFormat", "CPCRE2"])),

    // Record batches, the storage engine with its library, buckets and the formats in them.
    layer(
        "Storage",
        library(
            "RecordFormat",
            [
                "Base", "Names", optional("CLZ4"), optional("CZstd"), optional("CSnappy"), optional("CZlib"),
                "CShims",
            ]),
        library(
            "LogStorage", ["Base", "TextFormats", "Names", "SystemIO", "RecordFormat"],
            exclude: ["Exports.txt"]),
        library(
            "DMQLog", ["Base", "Names", "SystemIO", "RecordFormat", "LogStorage"],
            exclude: ["PublicInterface.txt"]),
        library(
            "ObjectStore",
            [
                "Base", "Names", "TextFormats", "SystemIO", "RecordFormat", "Settings", "Security",
                "WebClient", "COpenSSL",
                "CExpat",
            ]),
        library(
            "RemoteLog",
            ["Base", "Names", "TextFormats", "SystemIO", "RecordFormat", "LogStorage", "ObjectStore"])),

    // The wire protocol with its generator, connections, identities and permissions.
    layer(
        "Network",
        .target(
            name: "KafkaProtocol", dependencies: ["Base", "Names", "RecordFormat"], exclude: ["Schemas"],
            swiftSettings: common),
        library("ProtocolSchema", ["Base"]),
        library("Transport", ["Base", "TextFormats", "SystemIO"]),
        library(
            "Security",
            ["Base", "TextFormats", "WebClient", "KerberosLibrary", "Names", "SystemIO", "COpenSSL"]),
        library(
            "NodeLinks",
            ["Base", "KerberosLibrary", "Names", "SystemIO", "Security", "KafkaProtocol", "Transport"])),

    // Raft, the metadata and its controller, replication, and the balancer's planner.
    layer(
        "Cluster",
        library("RaftConsensus", ["Base"]),
        library("ClusterRules", ["Base", "Names", "RecordFormat"]),
        library(
            "ClusterMetadata",
            ["Base", "Names", "RecordFormat", "KafkaProtocol", "Security", "ClusterRules"]),
        library(
            "RaftController",
            [
                "Base", "TextFormats", "Names", "SystemIO", "RecordFormat", "LogStorage", "Security",
                "KafkaProtocol",
                "ClusterMetadata", "ClusterRules", "RaftConsensus",
            ]),
        library("Replication", ["Base", "Names", "SystemIO", "RecordFormat", "LogStorage"]),
        library("NodeReport", ["Base", "Names", "TextFormats", "SystemIO", "KafkaProtocol"]),
        library("Balancing", ["Base", "Names", "RecordFormat"])),

    // Schemas, queues, groups, transactions and mirrors as state machines, and telemetry's encoding. No I/O.
    layer(
        "Features",
        library(
            "Schemas",
            [
                "Base", "Names", "TextFormats", "SchemaFormat", "AvroFormat", "ProtobufFormat",
                "JSONSchemaFormat", "RecordFormat", "Security",
            ]),
        library("OpenTelemetry", ["Names", "ProtobufWire", "RecordFormat"]),
        library("Queues", ["Base", "Names", "RecordFormat", "KafkaProtocol"]),
        library("Coordinators", ["Base", "Names", "RecordFormat", "KafkaProtocol", "Queues"]),
        library(
            "Mirror",
            [
                "Base", "Names", "RecordFormat", "KafkaProtocol", "Security", "ClusterMetadata",
                "ClusterRules",
            ])),

    // The broker, which runs all of that, and a node for the tests of other programs.
    layer(
        "Node",
        library(
            "BrokerCore",
            [
                "Balancing", "Base", "ClusterMetadata", "ClusterRules", "Coordinators", "KafkaProtocol",
                "KerberosLibrary", "LogStorage", "Names", "NodeLinks", "ObjectStore", "RaftController",
                "RecordFormat",
                "RemoteLog", "Replication", "Security", "Settings", "SystemIO", "TextFormats", "Transport",
                "WebClient",
            ]),
        library(
            "BrokerCoordinators",
            [
                "Base", "BrokerCore", "ClusterMetadata", "Coordinators", "KafkaProtocol", "LogStorage",
                "Names", "RaftController", "RecordFormat", "Replication", "Security", "Settings", "SystemIO",
                "Transport",
            ]),
        library(
            "BrokerHandlers",
            [
                "Base", "BrokerCoordinators", "BrokerCore", "ClusterMetadata", "ClusterRules",
                "KafkaProtocol", "LogStorage", "Mirror", "Names", "RaftController", "RecordFormat",
                "RemoteLog", "Replication", "Security", "Settings", "SystemIO", "Transport",
            ]),
        library(
            "BrokerMetrics",
            [
                "Base", "BrokerCoordinators", "BrokerCore", "ClusterMetadata", "ClusterRules", "Coordinators",
                "KafkaProtocol", "LogStorage", "Names", "RaftController", "RecordFormat", "Replication",
                "Settings", "SystemIO", "Transport",
            ]),
        library(
            "Broker",
            [
                "Base", "BrokerAudit", "BrokerBalancer", "BrokerCoordinators", "BrokerCore", "BrokerHandlers",
                "BrokerHistory", "BrokerIntegrity", "BrokerLeases", "BrokerMetrics", "BrokerMirrors",
                "BrokerQueues", "BrokerRelay", "BrokerSchemas", "BrokerTelemetry", "BrokerTiering",
                "ClusterMetadata", "ClusterRules", "KafkaProtocol", "LogStorage", "Names", "NodeLinks",
                "RaftController", "RecordFormat", "Replication", "Security", "Settings", "SystemIO",
                "Transport",
            ]),
        library(
            "EmbeddedBroker", ["Base", "Names", "SystemIO", "RecordFormat", "Settings", "Broker"],
            exclude: ["PublicInterface.txt"])),

    // The features that a node hosts. None imports another, and only Broker imports them.
    layer(
        "Services",
        library(
            "BrokerAudit",
            [
                "Base", "BrokerCore", "ClusterMetadata", "KafkaProtocol", "Names", "RaftController",
                "RecordFormat", "Settings", "Transport",
            ]),
        library(
            "BrokerBalancer",
            [
                "Balancing", "Base", "BrokerCore", "ClusterMetadata", "ClusterRules", "KafkaProtocol",
                "LogStorage", "Names", "NodeLinks", "RaftController", "RecordFormat", "Replication",
                "Security", "Settings", "SystemIO", "TextFormats", "Transport",
            ]),
        library(
            "BrokerHistory",
            [
                "Base", "BrokerCoordinators", "BrokerCore", "BrokerMetrics", "ClusterRules", "Coordinators",
                "KafkaProtocol", "LogStorage", "Names", "RecordFormat", "Replication", "Security", "SystemIO",
                "Transport",
            ]),
        library(
            "BrokerIntegrity",
            [
                "NodeReport",
                "Base", "BrokerCore", "BrokerMetrics", "ClusterMetadata", "ClusterRules", "KafkaProtocol",
                "LogStorage", "Mirror", "Names", "NodeLinks", "RaftController", "RecordFormat", "Replication",
                "Security", "Settings", "SystemIO", "Transport",
            ]),
        library(
            "BrokerLeases",
            [
                "Base", "BrokerCore", "ClusterMetadata", "KafkaProtocol", "Names", "NodeLinks",
                "RaftController", "RecordFormat", "Security", "SystemIO", "Transport",
            ]),
        library(
            "BrokerMirrors",
            [
                "Base", "BrokerCoordinators", "BrokerCore", "ClusterMetadata", "ClusterRules", "Coordinators",
                "KafkaProtocol", "LogStorage", "Mirror", "Names", "NodeLinks", "RaftController",
                "RecordFormat", "Replication", "Security", "Settings", "SystemIO", "TextFormats", "Transport",
            ]),
        library(
            "BrokerQueues",
            [
                "Base", "BrokerCoordinators", "BrokerCore", "ClusterMetadata", "Coordinators",
                "KafkaProtocol", "LogStorage", "Mirror", "Names", "NodeLinks", "Queues", "RaftController",
                "RecordFormat", "RemoteLog", "Replication", "Security", "Settings", "SystemIO", "Transport",
            ]),
        library(
            "BrokerRelay",
            [
                "Base", "BrokerCore", "ClusterMetadata", "ClusterRules", "LogStorage", "Names", "ObjectStore",
                "RecordFormat", "Replication", "Settings", "SystemIO", "Transport",
            ]),
        library(
            "BrokerSchemas",
            [
                "Base", "BrokerCore", "ClusterMetadata", "KafkaProtocol", "LogStorage", "Mirror", "Names",
                "NodeLinks", "RaftController", "RecordFormat", "Replication", "SchemaFormat", "Schemas",
                "Security", "Settings", "SystemIO", "Transport",
            ]),
        library(
            "BrokerTelemetry",
            [
                "Base", "BrokerCore", "BrokerMetrics", "ClusterMetadata", "KafkaProtocol", "Names",
                "OpenTelemetry", "ProtobufWire", "RecordFormat", "Security", "Settings", "SystemIO",
                "Transport", "WebClient",
            ]),
        library(
            "BrokerTiering",
            [
                "Base", "BrokerCoordinators", "BrokerCore", "ClusterMetadata", "ClusterRules", "Coordinators",
                "KafkaProtocol", "LogStorage", "Names", "NodeLinks", "ObjectStore", "Queues",
                "RaftController", "RecordFormat", "RemoteLog", "Replication", "Security", "Settings",
                "SystemIO", "Transport",
            ])),

    // The Swift client.
    layer(
        "Client",
        .target(
            name: "DMQClient",
            dependencies: [
                "Base", "TextFormats", "Names", "SystemIO", "RecordFormat", "Security", "KafkaProtocol",
                "Transport",
                "NodeLinks", "SchemaFormat", "AvroFormat",
            ], exclude: ["PublicInterface.txt"], swiftSettings: common)),

    // What operators use: commands, backups, the REST interface and the web console. None imports Broker.
    layer(
        "Admin",
        library(
            "ClusterTools",
            [
                "Base", "Names", "SystemIO", "RecordFormat", "ClusterRules", "DMQClient", "KafkaProtocol",
                "ClusterMetadata", "Mirror",
            ]),
        library(
            "ClusterBackup",
            [
                "Base", "TextFormats", "Names", "SystemIO", "RecordFormat", "Security", "DMQClient",
                "ClusterTools",
                "Settings", "ObjectStore", "RemoteLog", "SchemaFormat", "Schemas",
            ]),
        library(
            "ClusterExport",
            [
                "Base", "TextFormats", "Names", "SystemIO", "RecordFormat", "Security", "ClusterRules",
                "DMQClient", "ClusterTools", "CSQLite",
            ]),
        .target(name: "CConsole", exclude: ["Pages"]),
        library(
            "RecordForm",
            ["Base", "Names", "RecordFormat", "SchemaFormat", "Schemas", "Security", "TextFormats"]),
        library(
            "AdminViews",
            [
                "Base", "ClusterMetadata", "ClusterRules", "DMQClient", "KafkaProtocol", "Mirror", "Names",
                "RecordFormat", "Security", "TextFormats",
            ]),
        library(
            "CommandSupport",
            [
                "Base", "ClusterRules", "ClusterTools", "CommandLineKit", "DMQClient", "Names", "RecordForm",
                "RecordFormat", "SchemaFormat", "Security", "Settings", "SystemIO", "TextFormats",
            ]),
        library(
            "RecordCommands",
            [
                "AdminViews", "Base", "ClusterTools", "CommandLineKit", "CommandSupport", "DMQClient",
                "KafkaProtocol", "Names", "RecordForm", "RecordFormat", "SchemaFormat", "Settings",
                "SystemIO", "TextFormats",
            ]),
        library(
            "ClusterDefinition",
            [
                "Base", "ClusterTools", "CommandLineKit", "CommandSupport", "DMQClient",
                "KafkaProtocol", "Names", "RecordFormat", "Security", "Settings", "SystemIO", "TextFormats",
                "YAMLFormat",
            ]),
        library(
            "AdminCommands",
            [
                "NodeReport",
                "ClusterDefinition",
                "AdminViews", "Base", "CConsole", "ClusterBackup", "ClusterExport", "ClusterMetadata",
                "ClusterRules",
                "ClusterTools", "CommandLineKit", "CommandSupport", "DMQClient", "KafkaProtocol", "Mirror",
                "Names", "ObjectStore", "RecordCommands", "RecordForm", "RecordFormat", "SchemaFormat",
                "Schemas", "Security", "Settings", "SystemIO", "TextFormats", "WebClient",
            ]),
        library(
            "KafkaTools",
            [
                "Base", "ClusterRules", "ClusterTools", "CommandSupport", "DMQClient", "KafkaProtocol",
                "Names", "RecordFormat", "Security", "SystemIO", "TextFormats", "WebClient",
            ]),
        library(
            "AdminHTTP",
            [
                "AdminViews", "Base", "CConsole", "CMicrohttpd", "ClusterRules", "DMQClient", "KafkaProtocol",
                "Mirror", "Names", "Queues", "RecordForm", "RecordFormat", "SchemaFormat", "Schemas",
                "Security", "Settings", "SystemIO", "TextFormats", "Transport",
            ])),

    // The executables, each with a library that has its code.
    layer(
        "Programs",
        executable("dmq", ["Base", "DMQProgram", "SystemIO"]),
        library(
            "DMQProgram",
            [
                "ClusterDefinition",
                "AdminCommands", "AdminHTTP", "Base", "Broker", "ClusterRules", "ClusterTools",
                "CommandLineKit", "CommandSupport", "DMQClient", "KafkaProtocol", "KafkaTools", "Names",
                "RecordFormat", "Security", "Settings", "SystemIO", "TextFormats", "Transport",
            ]),
        executable("dmq-bench", ["BenchProgram", "CBaseline", "SystemIO"]),
        library(
            "BenchProgram",
            [
                "Balancing", "Base", "CAllocationCounter", "CBaseline", "ClusterMetadata", "CommandLineKit",
                "Coordinators", "DMQClient", "DMQLog", "KafkaProtocol", "LoadGenerator", "LogStorage",
                "Names",
                "ObjectStore", "RaftController", "RecordFormat", "RemoteLog", "Security", "SystemIO",
                "TextFormats",
            ]),
        library(
            "LoadGenerator",
            [
                "Base", "CommandLineKit", "CommandSupport", "DMQClient", "KafkaProtocol", "Names",
                "RecordFormat", "SystemIO", "TextFormats", "YAMLFormat",
            ]),
        executable("dmq-dump-log", ["DumpLogProgram", "SystemIO"]),
        library(
            "DumpLogProgram",
            [
                "Base", "ClusterMetadata", "CommandLineKit", "KafkaProtocol", "LogStorage", "Names",
                "ObjectStore", "RecordFormat", "RemoteLog", "SystemIO", "TextFormats",
            ]),
        executable("dmq-schema", ["ProtocolSchema"])),
]

let package = Package(
    name: "dmq",
    products: [
        .library(name: "DMQClient", targets: ["DMQClient"]),
        .library(name: "DMQLog", targets: ["DMQLog"]),
        .library(name: "EmbeddedBroker", targets: ["EmbeddedBroker"]),
    ],
    traits: Set(([allLibraries] + traits.values).map { Trait(name: $0) })
        .union([.default(enabledTraits: [allLibraries])]),
    targets: [
        .target(
            name: "CBaseline", dependencies: ["CShims"], path: "Benchmarks/CBaseline",
            cSettings: optimized),
        .target(
            name: "CAllocationCounter", path: "Benchmarks/AllocationCounter",
            cSettings: optimized),

        // Tests.
        .target(
            name: "SimulationKit", dependencies: ["Base", "SystemIO", "RecordFormat"],
            path: "Tests/SimulationKit",
            swiftSettings: strict + linesOnly),
        .target(name: "SimulationSeeds", path: "Tests/SimulationSeeds", swiftSettings: strict),
        tests("BaseTests", ["Base", "CommandLineKit", "TextFormats", "Names"]),
        tests(
            "SystemIOTests",
            ["Base", "TextFormats", "SystemIO", "CLinux", "SimulationKit", "CAllocationCounter"]),
        tests(
            "RecordFormatTests",
            ["Base", "OpenTelemetry", "ProtobufWire", "RecordFormat", "CAllocationCounter"]),
        tests("JSONSchemaFormatTests", ["TextFormats", "SchemaFormat", "JSONSchemaFormat"]),
        tests("ProtobufFormatTests", ["TextFormats", "SchemaFormat", "ProtobufFormat"]),
        tests("AvroFormatTests", ["TextFormats", "SchemaFormat", "AvroFormat", "CAllocationCounter"]),
        tests("SettingsTests", ["Base", "Settings", "LogStorage"]),
        tests(
            "LogStorageTests",
            ["Base", "SystemIO", "RecordFormat", "LogStorage", "SimulationKit", "CAllocationCounter"]),
        tests("DMQLogTests", ["Base", "SystemIO", "RecordFormat", "LogStorage", "DMQLog", "SimulationKit"]),
        tests(
            "ReplicationTests",
            ["Base", "SystemIO", "RecordFormat", "LogStorage", "Replication", "SimulationKit"]),
        tests("RaftConsensusTests", ["Base", "RaftConsensus", "SimulationSeeds"], exclude: ["Scenarios"]),
        tests("ObjectStoreTests", ["Base", "SystemIO", "ObjectStore", "SimulationKit"]),
        tests("SecurityTests", ["Base", "KerberosLibrary", "TextFormats", "SystemIO", "Security"]),
        tests("KafkaProtocolTests", ["Base", "RecordFormat", "KafkaProtocol", "ProtocolSchema"]),
        tests(
            "TransportTests",
            [
                "Base", "SystemIO", "KafkaProtocol", "Transport", "NodeLinks", "SimulationKit",
                "CAllocationCounter",
            ]),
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
        tests("SchemasTests", ["Base", "TextFormats", "RecordFormat", "SchemaFormat", "Schemas"]),
        tests("ClusterRulesTests", ["Base", "RecordFormat", "ClusterRules"]),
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
                "Security", "Broker", "SimulationKit", "CAllocationCounter", "ProtocolSchema", "ClusterRules",
                "BrokerCoordinators", "BrokerCore", "BrokerHandlers", "BrokerIntegrity", "BrokerMetrics",
                "BrokerMirrors", "BrokerQueues", "BrokerTelemetry", "BrokerTiering", "BrokerBalancer",
            ]),
        tests(
            "DMQClientTests",
            [
                "Base", "SystemIO", "Security", "RecordFormat", "KafkaProtocol", "Transport", "NodeLinks",
                "DMQClient", "EmbeddedBroker", "TextFormats", "SchemaFormat", "AvroFormat",
            ]),
        tests(
            "AdminHTTPTests",
            [
                "Base", "TextFormats", "RecordFormat", "ClusterRules", "ClusterMetadata", "Broker",
                "AdminHTTP", "AdminViews", "KafkaProtocol", "BrokerCore",
            ]),
        .target(name: "CStableHashing", path: "Tests/StableHashing"),
        tests(
            "ClusterTests",
            [
                "Base", "SystemIO", "RecordFormat", "LogStorage", "Settings", "KafkaProtocol", "Transport",
                "ObjectStore", "RemoteLog", "Security", "NodeLinks", "ClusterMetadata", "Replication",
                "RaftController", "Broker", "SimulationKit", "CStableHashing", "SimulationSeeds", "Mirror",
                "ClusterRules", "Queues", "TextFormats", "BrokerBalancer", "BrokerCore", "BrokerIntegrity",
                "BrokerQueues", "BrokerRelay", "BrokerTiering", "AdminViews", "DMQClient", "ClusterTools",
                "DMQProgram",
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
                "LogStorage", "Settings", "DMQClient", "ClusterTools", "AdminCommands", "CommandSupport",
                "RecordCommands", "BenchProgram", "DMQProgram", "DumpLogProgram",
            ]),
        tests("LoadGeneratorTests", ["Base", "DMQClient", "LoadGenerator", "RecordFormat", "SystemIO"]),
        .testTarget(name: "TidyTests", swiftSettings: strict + [.unsafeFlags(["-O"])]),
    ],
    swiftLanguageModes: [.v6]
)

package.targets += layers.joined()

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

// SwiftPM builds every target for a run of any test. tools/build and tools/test name those that they need.
if let names = Context.environment["DMQ_TARGETS"] {
    let needed = closure(of: names.split(separator: " ").map(String.init), in: package.targets)
    package.targets.removeAll { !needed.contains($0.name) }
    package.products.removeAll { !needed.contains($0.name) }
}
