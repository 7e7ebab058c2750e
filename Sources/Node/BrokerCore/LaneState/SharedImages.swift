package import Base
package import ClusterMetadata

/// Builds the images of the metadata that all lanes share. On the first lane.
///
/// Changing an image that lanes still read would copy each table that the change touches. So two images take
/// turns: while the lanes have one, the other is brought up to date in place.
package struct SharedImages {
    /// An image that lanes can take until the update after the next. A lane that comes later applies the
    /// records itself, so its inbox never keeps a series of old images alive.
    package typealias Offer = Locked<MetadataImage?>

    /// With fewer lanes, their own images need no more memory than the two shared ones.
    static let minimumLaneCount = 3

    private var current: Offer
    private var previous: Offer
    /// The update that leads from `previous` to `current`.
    private var last: MetadataUpdate?

    init(_ image: MetadataImage) { (current, previous) = (Offer(image), Offer(image)) }

    /// Returns the image that includes `update`.
    mutating func advance(_ update: MetadataUpdate) -> Offer {
        var image = previous.withLock { $0.take() }
        if let last { image?.apply(last) }
        image?.apply(update)
        (previous, current, last) = (current, Offer(image), update)
        return current
    }
}
