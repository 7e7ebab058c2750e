extension Finding.Code {
    public static let nodeIsCopy = Self("node-is-copy")
    public static let copyWaits = Self("copy-waits")
    public static let bucketSuperseded = Self("bucket-superseded")
}

/// Processes that run on a copy of a running node's disk.
extension Finding {
    /// The process that waits is the original if a clone has started while it was down.
    private static let ifOriginal =
        "if it is the original, keep its disk, which may have records that the running node lacks"

    /// What the copy says about itself.
    public static func ofBeingCopy(of node: Int32, at address: String, original: String) -> Finding {
        Finding(
            .nodeIsCopy, .broken, .broker,
            "the process at \(address) waits: it is a copy of node \(node), which it has found running at "
                + original,
            remedy: "stop it; \(ifOriginal); to make restored volumes a cluster of their own, run "
                + "dmq cluster detach --cluster-id ID on each node; if the other process is gone for good, "
                + "start this one again", nodes: [node])
    }

    /// What a node of the cluster says about a copy that has reported to it.
    public static func ofWaitingCopy(of node: Int32, at address: String) -> Finding {
        Finding(
            .copyWaits, .atRisk, .broker,
            "a copy of node \(node) waits at \(address), with the same node and directory IDs",
            remedy: "stop the process that waits; \(ifOriginal); to add a clone as a new node, empty its log "
                + "directories and give it another node.id", nodes: [node])
    }

    /// What a broker says if the cluster has used its bucket after these volumes were copied.
    public static func ofSupersededBucket(_ url: String) -> Finding {
        Finding(
            .bucketSuperseded, .atRisk, .disk,
            "nothing is uploaded to \(url) or deleted there: it belongs to a later state of this cluster, "
                + "as after a start from snapshots",
            remedy: "if the cluster still exists elsewhere, stop these nodes and run "
                + "dmq cluster detach --cluster-id ID on each; if these nodes replace it, run "
                + "dmq restore \(shellWord(url)) --reclaim")
    }
}
