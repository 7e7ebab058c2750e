import Base
import Testing

@Suite struct LeakyBucketTests {
    @Test(
        "the excess drains at the rate, down to the credit, and no time counts twice", arguments: [0.0, 1.0])
    func draining(creditSeconds: Double) {
        var bucket = LeakyBucket(creditSeconds: creditSeconds)
        bucket.excess = 300
        for seconds in [2, 1, 2] {
            bucket.drain(until: .seconds(seconds), bytesPerSecond: 100)
            #expect(bucket.excess == 100)
        }
        bucket.drain(until: .seconds(60), bytesPerSecond: 100)
        #expect(bucket.excess == -100 * creditSeconds)
    }
}
