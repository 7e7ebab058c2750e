internal import KerberosLibrary
internal import Security
internal import Settings

/// Settings for Kerberos: `sasl.kerberos.*`, and the options of `sasl.jaas.config` for GSSAPI.
extension NodeSecurityReader {
    private func read<Value: SettingValue>(_ setting: BrokerSetting<Value>, _ listener: String) -> Value {
        settings.read(setting, listener: listener, mechanism: LoginMechanism.kerberos.name)
    }

    func hasKerberosEntry(_ listener: String) -> Bool {
        settings.loginConfiguration(listener: listener, mechanism: LoginMechanism.kerberos.name) != nil
    }

    /// Nil after an error.
    private mutating func kerberosOptions(_ listener: String) -> KerberosOptions? {
        guard hasKerberosEntry(listener) else {
            report(
                "listener \(listener) needs a keytab for the SASL mechanism GSSAPI; set"
                    + " \(Self.setting(listener, .kerberos))=\(KerberosOptions.module) required"
                    + " useKeyTab=true keyTab=\"PATH\" principal=\"kafka/HOST@REALM\";")
            return nil
        }
        guard let entry = configuration(listener, .kerberos) else { return nil }
        var options = KerberosOptions(login: entry.options)
        options.serviceName = read(BrokerSettings.kerberosService, listener)
        options.renewal.share = read(BrokerSettings.ticketRenewalShare, listener)
        options.renewal.jitter = read(BrokerSettings.ticketRenewalJitter, listener)
        options.renewal.minimumMilliseconds = read(BrokerSettings.ticketMinimumMilliseconds, listener)
        return options
    }

    /// A listener and the logins at it would often report the same.
    private mutating func report(_ text: String) {
        if !errors.contains(.conflict(text)) { errors.append(.conflict(text)) }
    }

    /// What checks the tickets of a listener's clients; nil after an error.
    mutating func acceptor(_ listener: String) -> KerberosAcceptor? {
        guard let options = kerberosOptions(listener) else { return nil }
        do {
            let acceptor = try KerberosAcceptor(
                options, try KerberosNameRules(read(BrokerSettings.kerberosNameRules, listener)))
            try acceptor.keytab.check()
            return acceptor
        } catch {
            let setting =
                error is KerberosError
                ? Self.setting(listener, .kerberos) : BrokerSettings.kerberosNameRules.name
            report("\(setting) cannot be used: \(error)")
            return nil
        }
    }

    /// Whether a listener offers only GSSAPI although no setting names its mechanisms. That is Kafka's
    /// default, so a JAAS entry is enough to ask for it.
    func impliesKerberos(_ listener: String) -> Bool {
        hasKerberosEntry(listener) && !settings.isSet(BrokerSettings.saslMechanisms)
            && settings.own(BrokerSettings.saslMechanisms, listener: listener) == nil
    }

    /// Reports a login of this node that the listener of other nodes would refuse for that reason.
    mutating func checkOffer(of login: SaslLogin?, on listener: String) {
        guard let login, login.kerberos == nil, impliesKerberos(listener) else { return }
        report(
            "listener \(listener) takes only Kerberos, but nodes log in there with \(login.mechanismName);"
                + " name its mechanisms in \(BrokerSettings.saslMechanisms.name)")
    }

    /// How this node authenticates with Kerberos at the listeners of this name.
    mutating func kerberosLogin(_ listener: String, isRequired: Bool) -> SaslLogin? {
        let before = errors
        defer { if !isRequired { errors = before } }
        guard let options = kerberosOptions(listener) else { return nil }
        do throws(KerberosError) {
            if !options.usesTicketCache { try options.keytab?.check() }
            return SaslLogin(try KerberosLogin(options))
        } catch {
            report("\(Self.setting(listener, .kerberos)) cannot be used: \(error)")
            return nil
        }
    }
}
