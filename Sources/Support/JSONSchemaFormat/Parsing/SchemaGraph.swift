internal import SchemaFormat

/// The number of a subschema. Subschemas name each other by numbers, so that recursion retains no memory.
struct NodeID: Hashable {
    static let root = NodeID(index: 0)

    let index: Int
}

/// Where a `$ref`, `$dynamicRef` or `$recursiveRef` leads.
struct Link {
    let target: NodeID
    /// If an outer resource has this dynamic anchor during validation, it replaces the target.
    let dynamicAnchor: String?
}

/// All subschemas of a schema and of its references.
final class SchemaGraph: Sendable {
    private let nodes: SegmentedArray<SchemaNode>
    let links: SegmentedArray<Link>
    /// The dynamic anchors of each resource that has any. A `$recursiveAnchor` has the empty name.
    let dynamicAnchors: [Int: NameDictionary<NodeID>]

    init(
        nodes: SegmentedArray<SchemaNode>, links: SegmentedArray<Link>,
        dynamicAnchors: [Int: NameDictionary<NodeID>]
    ) {
        self.nodes = nodes
        self.links = links
        self.dynamicAnchors = dynamicAnchors
    }

    subscript(id: NodeID) -> SchemaNode { nodes[id.index] }
}
