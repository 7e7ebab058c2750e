internal import Security
internal import Settings

/// Settings for tokens: `sasl.oauthbearer.*`, and the options of `sasl.jaas.config` for OAUTHBEARER.
extension NodeSecurityReader {
    private static let unsecuredPrefix = "unsecuredValidator"

    private func read<Value: SettingValue>(_ setting: BrokerSetting<Value>, _ listener: String) -> Value {
        settings.read(setting, listener: listener, mechanism: LoginMechanism.bearer.name)
    }

    /// What checks the tokens of clients of a listener.
    /// - Parameter isRequired: whether the listener has OAUTHBEARER.
    mutating func tokens(_ listener: String, isRequired: Bool) -> TokenVerifier? {
        let options = configuration(listener, .bearer)?.options ?? [:]
        guard let address = read(BrokerSettings.tokenKeys, listener) else {
            if options.keys.contains(where: { $0.hasPrefix(Self.unsecuredPrefix) }) {
                return unsecuredTokens(options)
            }
            if isRequired, errors.isEmpty {
                let text =
                    "listener \(listener) has the SASL mechanism OAUTHBEARER and no keys to check tokens"
                    + " with; set \(BrokerSettings.tokenKeys.name) to the issuer's key set"
                errors.append(.conflict(StrimziOptions.explaining(text, options)))
            }
            return nil
        }
        var rules = TokenRules()
        rules.audiences = read(BrokerSettings.tokenAudiences, listener).flatMap { $0.isEmpty ? nil : $0 }
        rules.issuer = read(BrokerSettings.tokenIssuer, listener).flatMap { $0.isEmpty ? nil : $0 }
        let gaps = uncheckedClaims(rules, listener).map { StrimziOptions.explaining($0, options) }
        guard gaps.isEmpty else {
            if isRequired { errors += gaps.map { .conflict($0) } } else { tokenGaps += gaps }
            return nil
        }
        rules.skewMilliseconds = Int64(read(BrokerSettings.tokenSkewSeconds, listener)) * 1000
        rules.subjectClaim = read(BrokerSettings.tokenSubjectClaim, listener)
        rules.scopeClaim = read(BrokerSettings.tokenScopeClaim, listener)
        let pause = read(BrokerSettings.tokenKeysPauseMilliseconds, listener)
        do throws(TokenError) {
            let cache = KeySetCache(
                try TokenAddress(address), authorities: options.authorities,
                password: options.authoritiesPassword,
                refreshMilliseconds: read(BrokerSettings.tokenKeysRefreshMilliseconds, listener),
                pauseMilliseconds:
                    pause...max(pause, read(BrokerSettings.tokenKeysLongestPauseMilliseconds, listener)))
            return TokenVerifier(.keys(cache), rules)
        } catch {
            errors.append(.conflict("\(BrokerSettings.tokenKeys.name) is \(address): \(error)"))
            return nil
        }
    }

    /// A sentence for each claim that is neither checked nor waived. A provider may sign the tokens of all
    /// its tenants and applications with the same keys.
    private func uncheckedClaims(_ rules: TokenRules, _ listener: String) -> [String] {
        let claims: [(noun: String, isChecked: Bool, setting: String, waiver: BrokerSetting<Bool>)] = [
            (
                "issuer", rules.issuer != nil, BrokerSettings.tokenIssuer.name,
                BrokerSettings.allowsAnyTokenIssuer
            ),
            (
                "audience", rules.audiences != nil, BrokerSettings.tokenAudiences.name,
                BrokerSettings.allowsAnyTokenAudience
            ),
        ]
        return claims.filter { !$0.isChecked && !read($0.waiver, listener) }.map {
            "listener \(listener) has a key set for tokens and expects no \($0.noun); set \($0.setting), or"
                + " accept any with \($0.waiver.name)=true"
        }
    }

    /// Kafka's tokens without a signature, which are accepted only where an option asks for them.
    private func unsecuredTokens(_ options: [String: String]) -> TokenVerifier {
        func option(_ name: String) -> String? {
            options[Self.unsecuredPrefix + name].flatMap { $0.isEmpty ? nil : $0 }
        }
        var rules = TokenRules()
        rules.audiences = nil
        rules.subjectClaim = option("PrincipalClaimName") ?? rules.subjectClaim
        rules.scopeClaim = option("ScopeClaimName") ?? rules.scopeClaim
        rules.requiredScopes = option("RequiredScope")?.split(separator: " ").map(String.init) ?? []
        rules.skewMilliseconds = option("AllowableClockSkewMs").flatMap { Int64($0) }.map { max($0, 0) } ?? 0
        return TokenVerifier(.unsecured, rules)
    }

    /// How this node authenticates with tokens at the listeners of this name.
    mutating func tokenLogin(_ listener: String, isRequired: Bool) -> SaslLogin? {
        var options = TokenOptions()
        options.login = configuration(listener, .bearer)?.options ?? [:]
        options.address = read(BrokerSettings.tokenEndpoint, listener)
        options.isEscaped = read(BrokerSettings.tokenEndpointEscapes, listener)
        do throws(TokenError) {
            return SaslLogin(TokenSource(try options.origin()))
        } catch {
            if isRequired, errors.isEmpty {
                errors.append(
                    .conflict(
                        "this node has no tokens for listener \(listener) of other nodes: \(error); set"
                            + " \(BrokerSettings.tokenEndpoint.name), and"
                            + " \(Self.setting(listener, .bearer))=org.apache.kafka.common.security"
                            + ".oauthbearer.OAuthBearerLoginModule required clientId=\"ID\""
                            + " clientSecret=\"SECRET\";"))
            }
            return nil
        }
    }
}
