internal import Base
internal import SystemIO
internal import TextFormats

/// A bucket of Google Cloud Storage.
final class GoogleStore: WebStore {
    let client: StoreClient<GoogleAPI>
    private let keptVersions: KeptVersions
    private let uploadedVersions: UploadedVersions?

    init(_ api: GoogleAPI, _ options: StoreOptions) throws(ObjectStoreError) {
        try options.refuseEncryption()
        let source = try GoogleTokenSource(options)
        let client = StoreClient(api, options, awaitsCredentials: source.isMetadataService) {
            requests throws(ObjectStoreError) in try source.token(requests)
        }
        self.client = client
        keptVersions = KeptVersions(remedyIfUnreadable: nil) {
            do throws(ObjectStoreError) {
                guard let bucket = try Self.readBucket(client, isRetried: false) else { return .unreadable }
                return bucket.keepsVersions ? .kept : .removed
            } catch {
                return nil
            }
        }
        uploadedVersions = UploadedVersions(options)
    }

    var remedyForKeptVersions: String? { keptVersions.remedy }

    func reviewKeptVersions() { keptVersions.refresh() }

    func cautions() throws(ObjectStoreError) -> [String] {
        guard let bucket = try Self.readBucket(client, isRetried: true) else {
            return [
                "\(url) may have soft deletion, which is on by default and billed, versioning, a "
                    + "hierarchical namespace or a rule that deletes objects; allow storage.buckets.get so "
                    + "that dmq can tell"
            ]
        }
        var cautions = bucket.deletesObjects ? [StoreCaution.deletingRule(url)] : []
        for (name, days) in bucket.coldClasses {
            cautions.append(
                "\(url) puts objects into the class \(name), which bills each for at least \(days) days and "
                    + "charges for reads; use STANDARD, above all for replication through the bucket")
        }
        if bucket.softDeletionSeconds > 0 {
            let days = (bucket.softDeletionSeconds - 1) / 86_400 + 1
            cautions.append(StoreCaution.softDeletion(url, period: "for \(days) days"))
        }
        if bucket.isHierarchical { cautions.append(StoreCaution.hierarchy(url, place: "a bucket")) }
        return cautions
    }

    /// Nil without the permission, which the role for objects lacks.
    private static func readBucket(_ client: StoreClient<GoogleAPI>, isRetried: Bool)
        throws(ObjectStoreError) -> GoogleBucket?
    {
        let request = StoreRequest(
            operation: .list, key: nil, accepted: [403], isRetried: isRetried, readsBucket: true)
        return try client.send(request) { transfer throws(ObjectStoreError) in
            guard transfer.isSuccess else { return nil }
            guard let bucket = GoogleBucket(transfer.body, prefix: client.api.prefix) else {
                throw ObjectStoreError(.damaged, "the answer does not describe a bucket")
            }
            return bucket
        }
    }

    /// A multipart upload is one request, whose first part has the checksum. The server then refuses damaged
    /// content before that replaces an object.
    func put(_ key: String, _ parts: [ObjectPart], pace: (Int) -> Bool) throws(ObjectStoreError) {
        let crc = try UploadChecksums(of: parts, usesMD5: false, client.activity).crc
        // Random, so that no record can contain it.
        let boundary = Hexadecimal.padded(SystemRandom.seed()) + Hexadecimal.padded(SystemRandom.seed())
        let head =
            "--\(boundary)\r\nContent-Type: application/json\r\n\r\n{\"crc32c\":\"\(crc)\"}\r\n"
            + "--\(boundary)\r\nContent-Type: application/octet-stream\r\n\r\n"
        let tail = "\r\n--\(boundary)--\r\n"
        let content: [ObjectPart] = [.bytes(Array(head.utf8))] + parts + [.bytes(Array(tail.utf8))]
        try withoutActuallyEscaping(pace) { pace throws(ObjectStoreError) in
            let request = StoreRequest(
                operation: .put, key: key, query: ["uploadType": "multipart"],
                headers: ["content-type": "multipart/related; boundary=\(boundary)"], content: content,
                pace: pace)
            try client.send(request) { transfer throws(ObjectStoreError) in
                // Local data is deleted after this answer, so the 200 of any web server must not do.
                guard let stored = OrderedJSON(parsing: transfer.body), stored["crc32c"]?.text == crc else {
                    throw ObjectStoreError(.damaged, "the answer does not confirm the upload's checksum")
                }
                uploadedVersions?.remember(stored["generation"]?.text, of: key)
            }
        }
        keptVersions.refresh()
    }

    func delete(_ key: String) throws(ObjectStoreError) {
        do throws(ObjectStoreError) {
            // A deletion that names the generation leaves no version, and needs no further permission.
            let generation = try uploadedVersions?.take(of: key, client) ?? ""
            let query = generation.isEmpty ? [:] : ["generation": generation]
            try client.send(StoreRequest(operation: .delete, key: key, query: query)) { _ in }
            keptVersions.noteDeletion(mayLeaveVersion: generation.isEmpty)
        } catch {
            if error.kind != .notFound { throw error }
        }
    }
}
