internal import Base
internal import Settings
internal import TextFormats

/// Gets AWS's credentials from their source.
struct CredentialLoader {
    let requests: CredentialRequests

    func load(_ source: CredentialSource) throws(ObjectStoreError) -> Credentials {
        switch source {
        case .fixed(let credentials): return credentials
        case .profile(let name, let path):
            let remedy =
                "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or choose a source with "
                + BrokerSettings.storeCredentials.name
            let values = Self.section(name, of: try CredentialFile.read(path, remedy: remedy))
            return try Credentials(
                keyID: values["aws_access_key_id"], secret: values["aws_secret_access_key"],
                sessionToken: values["aws_session_token"], origin: "the profile \(name) of \(path)")
        case .webIdentity(let url, let role, let session, let tokenPath):
            let form = [
                "Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15", "RoleArn": role,
                "RoleSessionName": session, "WebIdentityToken": try CredentialFile.read(tokenPath),
            ]
            let answer = try ask(url, content: Array(QueryText.encode(form).utf8), usesProxy: true)
            let fields = XMLTree.parse(answer)?["AssumeRoleWithWebIdentityResult"]?["Credentials"]
            return try Self.temporary(from: url, tokenField: "SessionToken") { fields?[$0]?.text }
        case .instance(let url):
            let token = try ask(
                url + "/latest/api/token", method: "PUT",
                headers: ["X-aws-ec2-metadata-token-ttl-seconds: 300"],
                content: [])
            let headers = ["X-aws-ec2-metadata-token: \(CredentialFile.text(token))"]
            let roles = url + "/latest/meta-data/iam/security-credentials/"
            let role = PercentText.encode(
                CredentialFile.text(try ask(roles, headers: headers)), keeping: "-._+=,@")
            return try askAgent(roles + role, headers: headers)
        case .container(let url, let tokenPath, var token):
            if let tokenPath { token = try CredentialFile.read(tokenPath) }
            return try askAgent(url, headers: token.map { ["Authorization: \($0)"] } ?? [])
        }
    }

    /// The keys of one profile in AWS's `credentials` or `config` file.
    static func section(_ name: String, of file: String) -> [String: String] {
        var values: [String: String] = [:]
        var isInside = false
        for line in file.split(whereSeparator: \.isNewline).map(trimmingWhitespace) {
            if line.hasPrefix("[") {
                let title = trimmingWhitespace(line.dropFirst().prefix { $0 != "]" })
                isInside = title == name || title == "profile \(name)"
            } else if isInside, let sign = line.firstIndex(of: "=") {
                values[trimmingWhitespace(line[..<sign]).lowercased()] =
                    trimmingWhitespace(line[sign...].dropFirst())
            }
        }
        return values
    }

    private func askAgent(_ url: String, headers: [String]) throws(ObjectStoreError) -> Credentials {
        let fields = OrderedJSON(parsing: try ask(url, headers: headers))
        return try Self.temporary(from: url, tokenField: "Token") { fields?[$0]?.text }
    }

    private func ask(
        _ url: String, method: String? = nil, headers: [String] = [], content: [UInt8]? = nil,
        usesProxy: Bool = false
    ) throws(ObjectStoreError) -> [UInt8] {
        try requests.ask(url, method: method, headers: headers, content: content, usesProxy: usesProxy) {
            S3Fault(status: $0.status, headers: [:], body: $0.body).map { fault in
                ObjectStoreError(
                    fault.kind == .unavailable ? .unavailable : .refused,
                    StoreFault.text(status: fault.status, code: fault.code))
            }
        }
    }

    private static func temporary(
        from url: String, tokenField: String, field: (String) -> String?
    ) throws(ObjectStoreError) -> Credentials {
        var credentials = try Credentials(
            keyID: field("AccessKeyId"), secret: field("SecretAccessKey"), sessionToken: field(tokenField),
            origin: "the answer of \(url)")
        credentials.expiry = field("Expiration").flatMap { CalendarTime.milliseconds($0) }
        return credentials
    }
}
