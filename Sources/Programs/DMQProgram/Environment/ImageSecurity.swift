internal import CommandSupport
import Security
import Settings
internal import TextFormats

/// Logins and certificates that Kafka's images take from outside the settings: a JAAS file, and the variables
/// and the certificate folder of Bitnami's image. They only fill in settings that are not set. Outside dmq's
/// image only the files in `KAFKA_OPTS` count, which Kafka's start script reads there too.
struct ImageSecurity {
    private typealias Login = (user: String, password: String)

    private(set) var variables: [SettingVariable] = []
    private(set) var warnings: [String] = []
    /// Logins and certificates that have no effect, each as a sentence.
    private(set) var unmetSafeguards: [String] = []
    /// The SCRAM users of a new cluster.
    private(set) var firstUsers: [FirstUser] = []
    private let environment: [String: String]
    private let settings: SettingValues

    private static let bitnamiFolders = ["/bitnami/kafka/config", "/opt/bitnami/kafka/config"]
    private static let names: Set<String> = [
        "KAFKA_OPTS", "KAFKA_CLIENT_USERS", "KAFKA_CLIENT_PASSWORDS", "KAFKA_INTER_BROKER_USER",
        "KAFKA_INTER_BROKER_PASSWORD", "KAFKA_CONTROLLER_USER", "KAFKA_CONTROLLER_PASSWORD",
        "KAFKA_CERTIFICATE_PASSWORD", "KAFKA_TLS_TYPE", "KAFKA_TLS_TRUSTSTORE_FILE",
    ]

    static func reads(_ variable: String) -> Bool { names.contains(variable) }

    /// - Parameter settings: from the file, the options and all other variables.
    init(_ environment: [String: String], _ settings: SettingValues) {
        let environment = environment.filter { ImageVariables.isInImage || $0.key == JavaOptions.variable }
        self.environment = environment.filter { !$0.value.isEmpty }
        self.settings = settings
        if let warning = JavaOptions(environment[JavaOptions.variable] ?? "").warning {
            warnings.append(warning)
        }
        guard let plan = try? ListenerPlan(settings) else { return }
        var listeners = plan.listeners.filter(\.securityProtocol.hasSasl).map(\.name)
        // A broker logs in at the controllers' listener without having it.
        if plan.controllerSecurity.hasSasl, let name = plan.quorumListeners.first, !listeners.contains(name) {
            listeners.append(name)
        }
        if !listeners.isEmpty {
            if let path = loginFilePath { addLoginFile(path, listeners) }
            for name in ["EXTRA_ARGS", "JAVA_TOOL_OPTIONS"]
            where loginFilePath == nil && JavaOptions(environment[name] ?? "").loginFilePath != nil {
                unmetSafeguards.append("the JAAS file in \(name) is not read; name it in KAFKA_OPTS")
            }
            addBitnamiLogins(listeners, plan)
            if let path = loginFilePath, unmetSafeguards.isEmpty { removePlain(ifMissingIn: path, plan) }
        } else if self.environment["KAFKA_CLIENT_USERS"] != nil, plan.roles.contains(.broker) {
            unmetSafeguards.append(
                "KAFKA_CLIENT_USERS is ignored: no listener uses SASL; add one, or remove it")
        }
        if ["no", "false"].contains(environment["ALLOW_PLAINTEXT_LISTENER"]?.lowercased()),
            plan.listeners.allSatisfy({ $0.securityProtocol == .plaintext })
        {
            unmetSafeguards.append("ALLOW_PLAINTEXT_LISTENER is off, but no listener uses TLS or SASL")
        }
        if plan.controllerSecurity.hasTLS || plan.listeners.contains(where: \.securityProtocol.hasTLS) {
            addBitnamiCertificates()
        }
    }

    private mutating func add(_ key: String, _ value: String?, from source: String) {
        guard let value, !hasValue(key) else { return }
        variables.append(SettingVariable(name: source, convention: .apache, key: key, value: value))
    }

    private func hasValue(_ key: String) -> Bool { isSet(key) || variables.contains { $0.key == key } }

    private func isSet(_ key: String) -> Bool {
        settings.texts(in: .file)[key] != nil || settings.texts(in: .commandLine)[key] != nil
    }

    private mutating func addLogin(
        _ listener: String, _ mechanism: LoginMechanism, _ options: [(key: String, value: String)],
        from source: String
    ) {
        if options.isEmpty { return }
        let key = SettingValues.loginConfigurationName(listener: listener, mechanism: mechanism.name)
        add(key, JAASConfiguration.text(module: Self.module(mechanism), options: options), from: source)
    }

    private static func module(_ mechanism: LoginMechanism) -> String {
        if mechanism == .kerberos { return KerberosOptions.module }
        let package = "org.apache.kafka.common.security."
        if mechanism == .plain { return package + "plain.PlainLoginModule" }
        return package
            + (mechanism == .bearer ? "oauthbearer.OAuthBearerLoginModule" : "scram.ScramLoginModule")
    }

    // MARK: The JAAS file

    private var loginFilePath: String? {
        JavaOptions(environment[JavaOptions.variable] ?? "").loginFilePath
            ?? Self.bitnamiFile("kafka_jaas.conf")
    }

    private mutating func addLoginFile(_ path: String, _ listeners: [String]) {
        let sections: [String: [JAASConfiguration]]
        do {
            sections = try JavaOptions.sections(inFile: path)
        } catch {
            return unmetSafeguards.append("the JAAS file \(SecretText.shownPath(path)) is not read: \(error)")
        }
        for listener in listeners {
            let modules = sections["\(listener.lowercased()).KafkaServer"] ?? sections["KafkaServer"] ?? []
            for name in modules.map(\.module) where !LoginMechanism.allCases.map(Self.module).contains(name) {
                unmetSafeguards.append(
                    "\(name) in \(path) has no effect on listener \(listener): dmq runs no Java; remove it"
                )
            }
            for mechanism in LoginMechanism.allCases {
                // In Kafka the first module that has an option wins, and here the last option.
                let options = modules.reversed().filter { $0.module == Self.module(mechanism) }.flatMap(
                    \.options)
                addLogin(listener, mechanism, options, from: path)
            }
        }
    }

    /// With a JAAS file, Kafka starts although PLAIN has no module there, and refuses its logins. A
    /// listener that has other mechanisms then offers only those.
    private mutating func removePlain(ifMissingIn path: String, _ plan: ListenerPlan) {
        let (setting, plain) = (BrokerSettings.saslMechanisms, LoginMechanism.plain.name)
        let others = settings[setting].filter { $0 != plain }
        guard !others.isEmpty, others != settings[setting] else { return }
        for listener in plan.listeners.filter(\.securityProtocol.hasSasl).map(\.name) {
            let key = "listener.name.\(listener.lowercased()).\(setting.name)"
            let users = SettingValues.loginConfigurationName(listener: listener, mechanism: plain)
            if hasValue(key) || hasValue(users) { continue }
            add(key, others.joined(separator: ","), from: path)
            warnings.append("listener \(listener) does not offer PLAIN: \(path) has no users for it")
        }
    }

    // MARK: Bitnami's image

    private static func bitnamiFile(_ name: String) -> String? {
        guard ImageVariables.isInImage else { return nil }
        return bitnamiFolders.map { "\($0)/\(name)" }.first(where: ImageVariables.exists)
    }

    /// That image has well-known default passwords. Here a user exists only if its password is given.
    private mutating func logins(_ usersName: String, _ passwordsName: String, default user: String)
        -> [Login]
    {
        func list(_ text: String) -> [String] {
            usersName.hasSuffix("S") ? text.split { ", ;".contains($0) }.map(String.init) : [text]
        }
        let users = list(environment[usersName] ?? user)
        let passwords = environment[passwordsName].map(list) ?? []
        if users.count == passwords.count { return zip(users, passwords).map { ($0, $1) } }
        if environment[usersName] != nil || !passwords.isEmpty {
            unmetSafeguards.append(
                "\(usersName) is ignored: \(passwordsName) must have one password for each user")
        }
        return []
    }

    private mutating func addBitnamiLogins(_ listeners: [String], _ plan: ListenerPlan) {
        let source = "KAFKA_CLIENT_USERS"
        let clients = logins(source, "KAFKA_CLIENT_PASSWORDS", default: "user")
        let broker = logins("KAFKA_INTER_BROKER_USER", "KAFKA_INTER_BROKER_PASSWORD", default: "user")
        let controller = logins(
            "KAFKA_CONTROLLER_USER", "KAFKA_CONTROLLER_PASSWORD", default: "controller_user")
        let unfit = (clients + broker + controller).map(\.user).filter {
            (try? JAASConfiguration(parsing: "M required user_\($0)=p;")) == nil
        }
        warnings += unfit.map {
            "user \($0) can log in with SCRAM only: JAAS does not allow that name for PLAIN"
        }
        let controllerNames = settings[BrokerSettings.controllerListenerNames].map(\.text)
        let controllerMechanism = settings[BrokerSettings.controllerMechanism]
        let mechanismsKey = BrokerSettings.saslMechanisms.name
        for listener in listeners {
            let isController = controllerNames.contains(listener)
            let own = isController ? controller : listener == plan.interBroker ? broker : []
            let users = isController ? own : clients + own
            if users.isEmpty { continue }
            let accounts = users.filter { !unfit.contains($0.user) }.map {
                (key: "user_" + $0.user, value: $0.password)
            }
            if isController || !isSet(mechanismsKey) {
                let usual = (accounts.isEmpty ? "" : "PLAIN,") + "SCRAM-SHA-256,SCRAM-SHA-512"
                let offered = isController ? controllerMechanism : usual
                add("listener.name.\(listener.lowercased()).\(mechanismsKey)", offered, from: source)
            }
            let login = own.flatMap {
                [(key: "username", value: $0.user), (key: "password", value: $0.password)]
            }
            for mechanism in LoginMechanism.allCases where mechanism.withPasswords != nil {
                addLogin(listener, mechanism, mechanism == .plain ? login + accounts : login, from: source)
            }
        }
        for mechanism in ScramMechanism.allCases {
            var users = clients
            if mechanism.name == settings[BrokerSettings.interBrokerMechanism] { users += broker }
            if mechanism.name == controllerMechanism { users += controller }
            firstUsers += users.map { FirstUser(mechanism, name: $0.user, password: $0.password) }
        }
    }

    private mutating func addBitnamiCertificates() {
        let isPEM = environment["KAFKA_TLS_TYPE"]?.uppercased() == "PEM"
        let ending = isPEM ? "pem" : "jks"
        guard let path = Self.bitnamiFile("certs/kafka.keystore.\(ending)") else { return }
        let password = environment["KAFKA_CERTIFICATE_PASSWORD"]
        let trusted =
            environment["KAFKA_TLS_TRUSTSTORE_FILE"] ?? Self.bitnamiFile("certs/kafka.truststore.\(ending)")
        if !isSet(BrokerSettings.truststoreCertificates.name) {
            add(BrokerSettings.truststoreLocation.name, trusted, from: path)
        }
        add(BrokerSettings.keyPassword.name, password, from: path)
        // That image demands client certificates unless KAFKA_TLS_CLIENT_AUTH says otherwise.
        add(BrokerSettings.clientCertificates.name, "required", from: path)
        guard isPEM else {
            if !isSet(BrokerSettings.keystoreKey.name) {
                add(BrokerSettings.keystoreLocation.name, path, from: path)
            }
            add(BrokerSettings.keystorePassword.name, password, from: path)
            return add(BrokerSettings.truststorePassword.name, password, from: path)
        }
        add(BrokerSettings.keystoreType.name, "PEM", from: path)
        if isSet(BrokerSettings.keystoreLocation.name) { return }
        do {
            add(BrokerSettings.keystoreChain.name, try SmallFile.text(path), from: path)
            add(
                BrokerSettings.keystoreKey.name, try SmallFile.text(path.dropLast(ending.count) + "key"),
                from: path)
        } catch {
            unmetSafeguards.append("the certificate \(path) is not used: \(error)")
        }
    }
}
