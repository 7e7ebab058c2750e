import Settings
import Testing

@Suite struct ReplicaBucketTests {
    @Test(
        "replication prefers its own bucket, and an empty URL names none",
        arguments: [("s3://a", "s3://b", "s3://a"), ("", "s3://b", "s3://b"), ("", "", nil)]
            as [(String, String, String?)])
    func choice(own: String, tiered: String, expected: String?) {
        let (values, _) = SettingValues().replacing(
            .file, with: ["dmq.replica.bucket.url": own, "dmq.remote.storage.url": tiered])
        #expect(values.replicaBucket?.url == expected)
        #expect(values.replicaBucket?.isShared == expected.map { $0 == tiered })
    }
}
