/// A target, its level, and what its files may import. docs/internals/architecture.md has the layers.
struct ModuleRule: Sendable {
    let name: String
    /// A module imports only modules of strictly lower levels.
    let level: Int
    /// Modules of this package.
    let imports: [String]
    /// Modules of the toolchain and the system.
    let systemImports: [String]

    init(_ name: String, level: Int, _ imports: [String], system: [String] = []) {
        self.name = name
        self.level = level
        self.imports = imports
        systemImports = system
    }
}

/// Tests stand above everything.
private let testLevel = 100

/// What all tests may import beside what they test.
private let testing = ["Foundation", "Testing"]

let moduleRules: [ModuleRule] = [
    ModuleRule("CLiburing", level: 0, []),
    ModuleRule("CLZ4", level: 0, []),
    ModuleRule("CZstd", level: 0, []),
    ModuleRule("CSnappy", level: 0, []),
    ModuleRule("CZlib", level: 0, []),
    ModuleRule("CMicrohttpd", level: 0, []),
    ModuleRule("COpenSSL", level: 0, []),
    ModuleRule("CSQLite", level: 0, []),
    ModuleRule("CYAML", level: 0, []),
    ModuleRule("CCurl", level: 0, []),
    ModuleRule("CExpat", level: 0, []),
    ModuleRule("CKerberos", level: 0, []),
    ModuleRule("CPCRE2", level: 0, []),
    ModuleRule("CLinux", level: 0, []),
    ModuleRule("CShims", level: 0, []),
    ModuleRule("CConsole", level: 0, []),
    ModuleRule("Base", level: 0, [], system: ["Synchronization"]),
    ModuleRule("Names", level: 0, []),
    ModuleRule(
        "SystemIO", level: 1, ["Base", "CLiburing", "CLinux", "COpenSSL", "CShims"],
        system: ["Glibc", "Synchronization"]),
    ModuleRule("RecordFormat", level: 1, ["Base", "Names", "CLZ4", "CZstd", "CSnappy", "CZlib", "CShims"]),
    ModuleRule("TextFormats", level: 1, ["Base", "Names"]),
    ModuleRule("YAMLFormat", level: 2, ["Base", "CYAML", "Names", "TextFormats"]),
    ModuleRule("WebClient", level: 1, ["CCurl"]),
    ModuleRule("KerberosLibrary", level: 1, ["Base", "CKerberos"]),
    ModuleRule("CommandLineKit", level: 2, ["Base", "TextFormats"]),
    ModuleRule("OpenTelemetry", level: 2, ["Names", "RecordFormat"]),
    ModuleRule("SchemaFormat", level: 2, ["Base", "Names", "TextFormats"]),
    ModuleRule("AvroFormat", level: 3, ["Base", "Names", "TextFormats", "SchemaFormat"]),
    ModuleRule("ProtobufFormat", level: 3, ["Base", "Names", "TextFormats", "SchemaFormat"]),
    ModuleRule("JSONSchemaFormat", level: 3, ["Base", "Names", "TextFormats", "SchemaFormat", "CPCRE2"]),
    ModuleRule(
        "Schemas", level: 4,
        [
            "Base", "Names", "TextFormats", "SchemaFormat", "AvroFormat", "ProtobufFormat",
            "JSONSchemaFormat", "RecordFormat", "Security",
        ]),
    ModuleRule("Settings", level: 2, ["Base", "TextFormats", "SystemIO"]),
    ModuleRule(
        "LogStorage", level: 2, ["Base", "TextFormats", "Names", "SystemIO", "RecordFormat"],
        system: ["Synchronization"]),
    ModuleRule("Transport", level: 2, ["Base", "TextFormats", "SystemIO"], system: ["Synchronization"]),
    ModuleRule(
        "Security", level: 2,
        ["Base", "TextFormats", "WebClient", "KerberosLibrary", "Names", "SystemIO", "COpenSSL"]),
    ModuleRule("RaftConsensus", level: 2, ["Base"]),
    ModuleRule("KafkaProtocol", level: 2, ["Base", "Names", "RecordFormat"]),
    ModuleRule(
        "ClusterMetadata", level: 3,
        ["Base", "Names", "RecordFormat", "KafkaProtocol", "Security", "ClusterRules"]),
    ModuleRule("ClusterRules", level: 2, ["Base", "Names", "RecordFormat"]),
    ModuleRule(
        "ObjectStore", level: 3,
        [
            "Base", "Names", "TextFormats", "SystemIO", "RecordFormat", "Settings", "Security",
            "WebClient", "COpenSSL",
            "CExpat",
        ]),
    ModuleRule("NodeReport", level: 3, ["Base", "Names", "TextFormats", "SystemIO", "KafkaProtocol"]),
    ModuleRule("Balancing", level: 3, ["Base", "Names", "RecordFormat"]),
    ModuleRule(
        "ClusterTools", level: 5,
        [
            "Base", "Names", "SystemIO", "RecordFormat", "ClusterRules", "DMQClient", "KafkaProtocol",
            "ClusterMetadata", "Mirror",
        ]),
    ModuleRule(
        "ClusterBackup", level: 6,
        [
            "Base", "TextFormats", "Names", "SystemIO", "RecordFormat", "Security", "DMQClient",
            "ClusterTools",
            "Settings", "ObjectStore", "RemoteLog",
        ]),
    ModuleRule(
        "ClusterExport", level: 6,
        [
            "Base", "TextFormats", "Names", "SystemIO", "RecordFormat", "Security", "ClusterRules",
            "DMQClient", "ClusterTools", "CSQLite",
        ]),
    ModuleRule("Replication", level: 3, ["Base", "Names", "SystemIO", "RecordFormat", "LogStorage"]),
    ModuleRule("DMQLog", level: 3, ["Base", "Names", "SystemIO", "RecordFormat", "LogStorage"]),
    ModuleRule(
        "RemoteLog", level: 4,
        ["Base", "Names", "TextFormats", "SystemIO", "RecordFormat", "LogStorage", "ObjectStore"]),
    ModuleRule(
        "Mirror", level: 4,
        ["Base", "Names", "RecordFormat", "KafkaProtocol", "Security", "ClusterMetadata", "ClusterRules"]),
    ModuleRule("ProtocolSchema", level: 6, ["Base"]),
    ModuleRule("dmq-schema", level: 7, ["ProtocolSchema"], system: ["Foundation"]),
    ModuleRule(
        "RaftController", level: 4,
        [
            "Base", "TextFormats", "Names", "SystemIO", "RecordFormat", "LogStorage", "Security",
            "KafkaProtocol",
            "ClusterMetadata", "ClusterRules",
            "RaftConsensus",
        ]),
    ModuleRule("Queues", level: 3, ["Base", "Names", "RecordFormat", "KafkaProtocol"]),
    ModuleRule("Coordinators", level: 4, ["Base", "Names", "RecordFormat", "KafkaProtocol", "Queues"]),
    ModuleRule(
        "BrokerCore", level: 5,
        [
            "Balancing", "Base", "ClusterMetadata", "ClusterRules", "Coordinators", "KafkaProtocol",
            "LogStorage", "Names", "NodeLinks", "ObjectStore", "RaftController", "RecordFormat", "RemoteLog",
            "Replication", "Security", "Settings", "SystemIO", "TextFormats", "Transport", "WebClient",
            "KerberosLibrary",
        ], system: ["Synchronization"]),
    ModuleRule(
        "BrokerCoordinators", level: 6,
        [
            "Base", "BrokerCore", "ClusterMetadata", "Coordinators", "KafkaProtocol", "LogStorage", "Names",
            "RaftController", "RecordFormat", "Replication", "Security", "Settings", "SystemIO", "Transport",
        ]),
    ModuleRule(
        "BrokerHandlers", level: 8,
        [
            "Base", "BrokerCoordinators", "BrokerCore", "ClusterMetadata", "ClusterRules", "KafkaProtocol",
            "LogStorage", "Mirror", "Names", "RaftController", "RecordFormat", "RemoteLog", "Replication",
            "Security", "Settings", "SystemIO", "Transport",
        ]),
    ModuleRule(
        "BrokerMetrics", level: 7,
        [
            "Base", "BrokerCoordinators", "BrokerCore", "ClusterMetadata", "ClusterRules", "Coordinators",
            "KafkaProtocol", "LogStorage", "Names", "RaftController", "RecordFormat", "Replication",
            "Settings", "SystemIO", "Transport",
        ]),
    // The services and BrokerHandlers share a level, so none can import another.
    ModuleRule(
        "BrokerAudit", level: 8,
        [
            "Base", "BrokerCore", "ClusterMetadata", "KafkaProtocol", "Names", "RaftController",
            "RecordFormat", "Settings", "Transport",
        ], system: ["Synchronization"]),
    ModuleRule(
        "BrokerBalancer", level: 8,
        [
            "Balancing", "Base", "BrokerCore", "ClusterMetadata", "ClusterRules", "KafkaProtocol",
            "LogStorage", "Names", "NodeLinks", "RaftController", "RecordFormat", "Replication", "Security",
            "Settings", "SystemIO", "TextFormats", "Transport",
        ]),
    ModuleRule(
        "BrokerHistory", level: 8,
        [
            "Base", "BrokerCoordinators", "BrokerCore", "BrokerMetrics", "ClusterRules", "Coordinators",
            "KafkaProtocol", "LogStorage", "Names", "RecordFormat", "Replication", "Security", "SystemIO",
            "Transport",
        ]),
    ModuleRule(
        "BrokerIntegrity", level: 8,
        [
            "NodeReport",
            "Base", "BrokerCore", "BrokerMetrics", "ClusterMetadata", "ClusterRules", "KafkaProtocol",
            "LogStorage", "Mirror", "Names", "NodeLinks", "RaftController", "RecordFormat", "Replication",
            "Security", "Settings", "SystemIO", "Transport",
        ]),
    ModuleRule(
        "BrokerLeases", level: 8,
        [
            "Base", "BrokerCore", "ClusterMetadata", "KafkaProtocol", "Names", "NodeLinks", "RaftController",
            "RecordFormat", "Security", "SystemIO", "Transport",
        ]),
    ModuleRule(
        "BrokerMirrors", level: 8,
        [
            "Base", "BrokerCoordinators", "BrokerCore", "ClusterMetadata", "ClusterRules", "Coordinators",
            "KafkaProtocol", "LogStorage", "Mirror", "Names", "NodeLinks", "RaftController", "RecordFormat",
            "Replication", "Security", "Settings", "SystemIO", "TextFormats", "Transport",
        ]),
    ModuleRule(
        "BrokerQueues", level: 8,
        [
            "Base", "BrokerCoordinators", "BrokerCore", "ClusterMetadata", "Coordinators", "KafkaProtocol",
            "LogStorage", "Mirror", "Names", "NodeLinks", "Queues", "RaftController", "RecordFormat",
            "RemoteLog", "Replication", "Security", "Settings", "SystemIO", "Transport",
        ]),
    ModuleRule(
        "BrokerRelay", level: 8,
        [
            "Base", "BrokerCore", "ClusterMetadata", "ClusterRules", "LogStorage", "Names", "ObjectStore",
            "RecordFormat", "Replication", "Settings", "SystemIO", "Transport",
        ], system: ["Synchronization"]),
    ModuleRule(
        "BrokerSchemas", level: 8,
        [
            "Base", "BrokerCore", "ClusterMetadata", "KafkaProtocol", "LogStorage", "Mirror", "Names",
            "NodeLinks", "RaftController", "RecordFormat", "Replication", "SchemaFormat", "Schemas",
            "Security", "Settings", "SystemIO", "Transport",
        ]),
    ModuleRule(
        "BrokerTelemetry", level: 8,
        [
            "Base", "BrokerCore", "BrokerMetrics", "ClusterMetadata", "KafkaProtocol", "Names",
            "OpenTelemetry", "RecordFormat", "Security", "Settings", "SystemIO", "Transport", "WebClient",
        ], system: ["Synchronization"]),
    ModuleRule(
        "BrokerTiering", level: 8,
        [
            "Base", "BrokerCoordinators", "BrokerCore", "ClusterMetadata", "ClusterRules", "Coordinators",
            "KafkaProtocol", "LogStorage", "Names", "NodeLinks", "ObjectStore", "Queues", "RaftController",
            "RecordFormat", "RemoteLog", "Replication", "Security", "Settings", "SystemIO", "Transport",
        ], system: ["Synchronization"]),
    ModuleRule(
        "Broker", level: 9,
        [
            "Base", "BrokerAudit", "BrokerBalancer", "BrokerCoordinators", "BrokerCore", "BrokerHandlers",
            "BrokerHistory", "BrokerIntegrity", "BrokerLeases", "BrokerMetrics", "BrokerMirrors",
            "BrokerQueues", "BrokerRelay", "BrokerSchemas", "BrokerTelemetry", "BrokerTiering",
            "ClusterMetadata", "ClusterRules", "KafkaProtocol", "LogStorage", "Names", "NodeLinks",
            "RaftController", "RecordFormat", "Replication", "Security", "Settings", "SystemIO", "Transport",
        ], system: ["Synchronization"]),
    ModuleRule(
        "RecordForm", level: 5,
        ["Base", "Names", "RecordFormat", "SchemaFormat", "Schemas", "Security", "TextFormats"]),
    ModuleRule(
        "AdminViews", level: 5,
        [
            "Base", "ClusterMetadata", "ClusterRules", "DMQClient", "KafkaProtocol", "Mirror", "Names",
            "RecordFormat", "Security", "TextFormats",
        ]),
    ModuleRule(
        "CommandSupport", level: 6,
        [
            "Base", "ClusterRules", "ClusterTools", "CommandLineKit", "DMQClient", "Names", "RecordForm",
            "RecordFormat", "SchemaFormat", "Security", "Settings", "SystemIO", "TextFormats",
        ]),
    ModuleRule(
        "RecordCommands", level: 7,
        [
            "AdminViews", "Base", "ClusterTools", "CommandLineKit", "CommandSupport", "DMQClient",
            "KafkaProtocol", "Names", "RecordForm", "RecordFormat", "SchemaFormat", "Settings", "SystemIO",
            "TextFormats",
        ]),
    ModuleRule(
        "ClusterDefinition", level: 7,
        [
            "Base", "ClusterTools", "CommandLineKit", "CommandSupport", "DMQClient",
            "KafkaProtocol", "Names", "RecordFormat", "Security", "Settings", "SystemIO", "TextFormats",
            "YAMLFormat",
        ]),
    ModuleRule(
        "AdminCommands", level: 8,
        [
            "NodeReport",
            "ClusterDefinition",
            "AdminViews", "Base", "CConsole", "ClusterBackup", "ClusterExport", "ClusterMetadata",
            "ClusterRules",
            "ClusterTools", "CommandLineKit", "CommandSupport", "DMQClient", "KafkaProtocol", "Mirror",
            "Names", "ObjectStore", "RecordCommands", "RecordForm", "RecordFormat", "SchemaFormat", "Schemas",
            "Security", "Settings", "SystemIO", "TextFormats", "WebClient",
        ]),
    ModuleRule(
        "AdminHTTP", level: 6,
        [
            "AdminViews", "Base", "CConsole", "CMicrohttpd", "ClusterRules", "DMQClient", "KafkaProtocol",
            "Mirror", "Names", "Queues", "RecordForm", "RecordFormat", "SchemaFormat", "Schemas", "Security",
            "Settings", "SystemIO", "TextFormats", "Transport",
        ], system: ["Synchronization"]),
    ModuleRule(
        "KafkaTools", level: 8,
        [
            "Base", "ClusterRules", "ClusterTools", "CommandSupport", "DMQClient", "KafkaProtocol", "Names",
            "RecordFormat", "Security", "SystemIO", "TextFormats", "WebClient",
        ]),
    ModuleRule("dmq", level: 11, ["Base", "DMQProgram", "SystemIO"]),
    ModuleRule(
        "DMQProgram", level: 10,
        [
            "ClusterDefinition",
            "AdminCommands", "AdminHTTP", "Base", "Broker", "ClusterRules", "ClusterTools", "CommandLineKit",
            "CommandSupport", "DMQClient", "KafkaProtocol", "KafkaTools", "Names", "RecordFormat", "Security",
            "Settings", "SystemIO", "TextFormats", "Transport",
        ],
        // All of Foundation would bring ICU, which doubles the program and adds to its idle memory.
        system: ["FoundationEssentials", "Synchronization"]),
    ModuleRule(
        "NodeLinks", level: 3,
        ["Base", "KerberosLibrary", "Names", "SystemIO", "Security", "KafkaProtocol", "Transport"]),
    ModuleRule(
        "DMQClient", level: 4,
        [
            "Base", "TextFormats", "Names", "SystemIO", "RecordFormat", "Security", "KafkaProtocol",
            "Transport", "NodeLinks", "SchemaFormat", "AvroFormat",
        ],
        system: ["FoundationEssentials", "Synchronization"]),
    ModuleRule(
        "EmbeddedBroker", level: 10, ["Base", "Names", "SystemIO", "RecordFormat", "Settings", "Broker"]),
    ModuleRule("dmq-dump-log", level: 11, ["DumpLogProgram", "SystemIO"]),
    ModuleRule(
        "DumpLogProgram", level: 7,
        [
            "Base", "ClusterMetadata", "CommandLineKit", "KafkaProtocol", "LogStorage", "Names",
            "ObjectStore", "RecordFormat", "RemoteLog", "SystemIO", "TextFormats",
        ],
        system: ["Synchronization"]),
    ModuleRule("dmq-bench", level: 11, ["BenchProgram", "CBaseline", "SystemIO"]),
    ModuleRule(
        "LoadGenerator", level: 7,
        [
            "Base", "CommandLineKit", "CommandSupport", "DMQClient", "KafkaProtocol", "Names",
            "RecordFormat", "SystemIO", "TextFormats", "YAMLFormat",
        ],
        system: ["Glibc", "Synchronization"]),
    ModuleRule(
        "BenchProgram", level: 8,
        [
            "Balancing", "Base", "CAllocationCounter", "CBaseline", "ClusterMetadata", "CommandLineKit",
            "Coordinators", "DMQClient", "DMQLog", "KafkaProtocol", "LoadGenerator", "LogStorage", "Names",
            "ObjectStore",
            "RaftController", "RecordFormat", "RemoteLog", "Security", "SystemIO", "TextFormats",
        ],
        system: ["Synchronization"]),
    ModuleRule("CBaseline", level: 1, ["CShims"]),
    ModuleRule("CAllocationCounter", level: 0, []),
    ModuleRule("SimulationSeeds", level: 0, [], system: ["Foundation"]),
    ModuleRule(
        "SimulationKit", level: 3, ["Base", "SystemIO", "RecordFormat", "LogStorage"],
        system: ["Glibc", "Synchronization"]),
    ModuleRule(
        "LoadGeneratorTests", level: testLevel,
        ["Base", "DMQClient", "LoadGenerator", "RecordFormat", "SystemIO"],
        system: testing),
    ModuleRule(
        "BaseTests", level: testLevel, ["Base", "CommandLineKit", "TextFormats", "Names"], system: testing),
    ModuleRule(
        "SystemIOTests", level: testLevel,
        ["Base", "TextFormats", "SystemIO", "SimulationKit", "CShims", "CLinux", "CAllocationCounter"],
        system: testing + ["Synchronization", "Glibc"]),
    ModuleRule(
        "RecordFormatTests", level: testLevel,
        ["Base", "OpenTelemetry", "RecordFormat", "CShims", "CAllocationCounter"],
        system: testing),
    ModuleRule(
        "SecurityTests", level: testLevel,
        ["Base", "KerberosLibrary", "TextFormats", "SystemIO", "Security"], system: testing),
    ModuleRule(
        "ObjectStoreTests", level: testLevel, ["Base", "SystemIO", "ObjectStore", "SimulationKit"],
        system: testing),
    ModuleRule(
        "AvroFormatTests", level: testLevel,
        ["TextFormats", "SchemaFormat", "AvroFormat", "CAllocationCounter"], system: testing),
    ModuleRule("SettingsTests", level: testLevel, ["Base", "Settings", "LogStorage"], system: testing),
    ModuleRule(
        "ReplicationTests", level: testLevel,
        ["Base", "SystemIO", "RecordFormat", "LogStorage", "Replication", "SimulationKit"], system: testing),
    ModuleRule(
        "ClusterMetadataTests", level: testLevel,
        ["Base", "SystemIO", "RecordFormat", "Security", "KafkaProtocol", "ClusterMetadata"],
        system: testing),
    ModuleRule(
        "RaftControllerTests", level: testLevel,
        [
            "Base", "SystemIO", "RecordFormat", "LogStorage", "Security", "KafkaProtocol", "ClusterMetadata",
            "RaftController", "RaftConsensus", "SimulationKit", "SimulationSeeds", "ClusterRules",
        ], system: testing),
    ModuleRule(
        "RemoteLogTests", level: testLevel,
        ["Base", "SystemIO", "RecordFormat", "LogStorage", "ObjectStore", "RemoteLog", "SimulationKit"],
        system: testing),
    ModuleRule(
        "SchemasTests", level: testLevel, ["Base", "TextFormats", "RecordFormat", "SchemaFormat", "Schemas"],
        system: testing),
    ModuleRule(
        "ClusterRulesTests", level: testLevel, ["Base", "RecordFormat", "ClusterRules"], system: testing),
    ModuleRule(
        "BalancingTests", level: testLevel, ["Base", "RecordFormat", "Balancing", "SimulationSeeds"],
        system: testing),
    ModuleRule(
        "ClusterToolsTests", level: testLevel,
        [
            "DMQClient", "EmbeddedBroker", "ClusterTools", "ClusterBackup", "ClusterExport", "ObjectStore",
            "SimulationKit",
        ],
        system: testing),
    ModuleRule(
        "LogStorageTests", level: testLevel,
        ["Base", "SystemIO", "RecordFormat", "LogStorage", "SimulationKit", "CAllocationCounter"],
        system: testing + ["Synchronization"]),
    ModuleRule(
        "KafkaProtocolTests", level: testLevel, ["Base", "RecordFormat", "KafkaProtocol", "ProtocolSchema"],
        system: testing),
    ModuleRule(
        "RaftConsensusTests", level: testLevel, ["Base", "RaftConsensus", "SimulationSeeds"],
        system: testing),
    ModuleRule(
        "TransportTests", level: testLevel,
        [
            "Base", "SystemIO", "KafkaProtocol", "Transport", "NodeLinks", "SimulationKit",
            "CAllocationCounter",
        ],
        system: testing + ["Synchronization"]),
    ModuleRule(
        "CoordinatorsTests", level: testLevel,
        ["Base", "RecordFormat", "LogStorage", "KafkaProtocol", "Coordinators", "Queues", "SimulationSeeds"],
        system: testing),
    ModuleRule(
        "BrokerTests", level: testLevel,
        [
            "Base", "TextFormats", "SystemIO", "RecordFormat", "LogStorage", "Settings", "KafkaProtocol",
            "Transport", "NodeLinks", "ClusterMetadata", "Replication", "RaftController", "Coordinators",
            "Security", "Broker", "SimulationKit", "CAllocationCounter", "ProtocolSchema", "ClusterRules",
            "BrokerCoordinators", "BrokerCore", "BrokerHandlers", "BrokerIntegrity", "BrokerMetrics",
            "BrokerMirrors", "BrokerQueues", "BrokerTelemetry", "BrokerTiering", "BrokerBalancer",
        ], system: testing + ["Synchronization"]),
    ModuleRule(
        "JSONSchemaFormatTests", level: testLevel, ["TextFormats", "SchemaFormat", "JSONSchemaFormat"],
        system: testing),
    ModuleRule("CStableHashing", level: 0, []),
    ModuleRule(
        "ClusterTests", level: testLevel,
        [
            "Base", "SystemIO", "RecordFormat", "LogStorage", "Settings", "KafkaProtocol", "Transport",
            "ObjectStore", "RemoteLog", "Security", "NodeLinks", "ClusterMetadata", "Replication",
            "RaftController", "Broker", "SimulationKit", "CStableHashing", "SimulationSeeds", "Mirror",
            "ClusterRules", "Queues", "TextFormats", "BrokerBalancer", "BrokerCore", "BrokerIntegrity",
            "BrokerQueues", "BrokerRelay", "BrokerTiering", "AdminViews", "DMQClient", "ClusterTools",
            "DMQProgram",
        ], system: testing),
    ModuleRule(
        "SimulationTests", level: testLevel,
        ["Base", "SystemIO", "RecordFormat", "LogStorage", "SimulationKit", "SimulationSeeds"],
        system: testing + ["Synchronization"]),
    ModuleRule(
        "DMQLogTests", level: testLevel,
        ["Base", "SystemIO", "RecordFormat", "LogStorage", "DMQLog", "SimulationKit"], system: testing),
    ModuleRule(
        "FormatTests", level: testLevel, ["Base", "SystemIO", "RecordFormat", "LogStorage"], system: testing),
    ModuleRule(
        "ProtobufFormatTests", level: testLevel, ["TextFormats", "SchemaFormat", "ProtobufFormat"],
        system: testing),
    ModuleRule(
        "FuzzTests", level: testLevel,
        [
            "Base", "CommandLineKit", "OpenTelemetry", "TextFormats", "SystemIO", "RecordFormat", "Settings",
            "RemoteLog", "SchemaFormat", "JSONSchemaFormat", "AvroFormat", "Schemas", "RecordForm",
            "LogStorage", "KafkaProtocol", "ProtocolSchema", "ProtobufFormat",
            "ClusterMetadata", "RaftController", "Security", "SimulationKit", "ObjectStore", "Mirror",
            "Replication",
        ],
        system: testing),
    ModuleRule(
        "CommandTests", level: testLevel,
        [
            "Base", "CommandLineKit", "TextFormats", "SystemIO", "RecordFormat", "KafkaProtocol",
            "LogStorage", "Settings", "DMQClient", "ClusterTools", "AdminCommands", "CommandSupport",
            "RecordCommands", "BenchProgram", "DMQProgram", "DumpLogProgram", "SimulationKit",
        ], system: testing),
    ModuleRule(
        "DMQClientTests", level: testLevel,
        [
            "Base", "SystemIO", "Security", "RecordFormat", "KafkaProtocol", "Transport", "NodeLinks",
            "DMQClient", "EmbeddedBroker", "TextFormats", "SchemaFormat", "AvroFormat",
        ],
        system: testing),
    ModuleRule(
        "AdminHTTPTests", level: testLevel,
        [
            "Base", "TextFormats", "RecordFormat", "ClusterRules", "ClusterMetadata", "Broker", "AdminHTTP",
            "AdminViews", "KafkaProtocol", "BrokerCore",
        ],
        system: testing),
    ModuleRule("TidyTests", level: testLevel, [], system: testing),
]
