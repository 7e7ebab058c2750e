/// Topic settings that reduce the traffic between racks.
extension TopicSettings {
    public static let leaderRack = TopicSetting<String>(
        "dmq.leader.rack", default: "",
        meaning: "the rack whose brokers lead the topic's partitions while they can")
    public static let replicatesThroughBucket = TopicSetting<Bool>(
        "dmq.replica.bucket.enable", default: false,
        meaning: "whether followers in other racks get the records through the bucket, which delays"
            + " `acks=all` and consumers by about half a second; internal topics ignore it")
}
