internal import SystemIO
internal import TextFormats

/// A file of credentials as Google issues it: a service account's key, or the configuration of workload
/// identity federation.
public struct GoogleAccount {
    private enum Proof {
        case key(pem: String, id: String?, email: String)
        /// - field: where the token is if its file is JSON.
        /// - impersonationURL: where the federated token is exchanged for that of a service account.
        case tokenFile(
            path: String, field: String?, type: String, audience: String, impersonationURL: String?)
    }

    private let proof: Proof
    private let path: String
    private let tokenURL: String
    /// The domain of the cloud that has issued the file; nil for Google's public one.
    private let universe: String?

    /// Also the audience of assertions that go to another address, such as a private endpoint.
    private static let usualTokenURL = "https://oauth2.googleapis.com/token"
    private static let storageScope = "https://www.googleapis.com/auth/devstorage.read_write"
    private static let assertionSeconds: Int64 = 3600

    /// - Parameter path: for messages, which show nothing of the content.
    public init(_ file: [UInt8], path: String) throws(ObjectStoreError) {
        func refusal(_ cause: String) -> ObjectStoreError {
            ObjectStoreError(.refused, "no credentials: \(path) \(cause)")
        }
        let remedy = "use the JSON key of a service account, or a configuration of identity federation"
        guard let root = OrderedJSON(parsing: file) else { throw refusal("is not JSON; \(remedy)") }
        func text(_ name: String) throws(ObjectStoreError) -> String {
            if let text = root[name]?.text, !text.isEmpty { return text }
            throw refusal("lacks the field \(name); \(remedy)")
        }
        func url(_ name: String) throws(ObjectStoreError) -> String {
            let url = try text(name)
            // The path of an impersonation has the service account's address.
            if url.fitsHeader, let parts = URLParts(url), parts.isWeb, !parts.rest.hasPrefix("/"),
                parts.segments.first?.contains("@") == false
            {
                return url
            }
            throw refusal("has no URL of HTTP or HTTPS in \(name)")
        }
        self.path = path
        universe = root["universe_domain"]?.text.flatMap { ["", "googleapis.com"].contains($0) ? nil : $0 }
        switch try text("type") {
        case "service_account":
            proof = .key(
                pem: try text("private_key"), id: root["private_key_id"]?.text,
                email: try text("client_email"))
            tokenURL = root["token_uri"] == nil ? Self.usualTokenURL : try url("token_uri")
        case "external_account":
            // The other sources run a program or ask a metadata service, which no setting has allowed.
            guard let source = root["credential_source"], let tokenPath = source["file"]?.text else {
                throw refusal("has no credential_source.file; dmq reads a federated token only from a file")
            }
            let (format, impersonation) = (source["format"], "service_account_impersonation_url")
            let field = format?["subject_token_field_name"]?.text ?? ""
            proof = .tokenFile(
                path: tokenPath, field: format?["type"]?.text == "json" ? field : nil,
                type: try text("subject_token_type"), audience: try text("audience"),
                impersonationURL: root[impersonation]?.text == nil ? nil : try url(impersonation))
            tokenURL = try url("token_url")
        case let type: throw refusal("has the type \(StoreFault.word(type) ?? "of another file"); \(remedy)")
        }
    }

    /// - Parameter url: replaces the token service that the file names.
    func token(from url: String?, _ requests: CredentialRequests) throws(ObjectStoreError) -> BearerToken {
        // Google's libraries also refuse to show the token of one cloud to another.
        if let universe, !requests.storeHost.prefix(while: { $0 != ":" }).hasSuffix(".\(universe)") {
            let domain = StoreFault.word(universe) ?? "DOMAIN"
            throw ObjectStoreError(
                .refused,
                "no credentials: \(path) has the universe_domain \(domain), but the store is "
                    + "\(requests.storeHost); set dmq.remote.storage.endpoint=https://storage.\(domain)")
        }
        switch proof {
        case .key(let pem, let id, let email):
            let form = [
                "grant_type": "urn:ietf:params:oauth:grant-type:jwt-bearer",
                "assertion": try assertion(pem: pem, id: id, email: email),
            ]
            let request = TokenRequest(
                url: url ?? tokenURL, origin: "the service account in \(path)",
                remedy: "check that the key in \(path) and its account are enabled, and this machine's clock",
                content: QueryText.encode(form))
            return try request.send(requests)
        case .tokenFile(let tokenPath, let field, let type, let audience, let impersonationURL):
            let form = [
                "grant_type": "urn:ietf:params:oauth:grant-type:token-exchange", "audience": audience,
                "scope": "https://www.googleapis.com/auth/cloud-platform",
                "requested_token_type": "urn:ietf:params:oauth:token-type:access_token",
                "subject_token_type": type, "subject_token": try Self.subjectToken(tokenPath, field: field),
            ]
            let request = TokenRequest(
                url: url ?? tokenURL, origin: "the federated identity in \(path)",
                remedy: "check that the provider in \(path) trusts the token in \(tokenPath)",
                content: QueryText.encode(form))
            let federated = try request.send(requests)
            guard let impersonationURL else { return federated }
            return try impersonation(at: impersonationURL, with: federated).send(requests)
        }
    }

    private func impersonation(at url: String, with federated: BearerToken) -> TokenRequest {
        TokenRequest(
            url: url, origin: "the service account in \(path)",
            remedy: "grant roles/iam.workloadIdentityUser on the service account to \(federated.origin)",
            headers: [federated.header, "content-type: application/json"],
            content: "{\"scope\":[\"\(Self.storageScope)\"]}")
    }

    private static func subjectToken(_ path: String, field: String?) throws(ObjectStoreError) -> String {
        let text = try CredentialFile.read(path)
        guard let field else { return text }
        if let token = OrderedJSON(parsing: Array(text.utf8))?[field]?.text { return token }
        throw ObjectStoreError(.refused, "no credentials: \(path) is not JSON with the field '\(field)'")
    }

    /// A JSON Web Token that the account's key has signed (RFC 7523).
    private func assertion(pem: String, id: String?, email: String) throws(ObjectStoreError) -> String {
        let now = SystemClock().wallClockMilliseconds() / 1000
        var (header, claims) = (JSONText(), JSONText())
        header.object { json in
            json.field("alg", "RS256")
            json.field("typ", "JWT")
            if let id { json.field("kid", id) }
        }
        claims.object { json in
            json.field("iss", email)
            json.field("scope", Self.storageScope)
            json.field("aud", Self.usualTokenURL)
            json.field("iat", now)
            json.field("exp", now + Self.assertionSeconds)
        }
        let signed = Base64.urlText(header.bytes) + "." + Base64.urlText(claims.bytes)
        guard let signature = RSASignature.sha256(of: Array(signed.utf8), privateKey: pem) else {
            throw ObjectStoreError(
                .refused, "no credentials: private_key in \(path) is no RSA key in PEM; create a new key")
        }
        return signed + "." + Base64.urlText(signature)
    }
}
