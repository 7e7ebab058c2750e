extension Sequence {
    /// Divides the elements, in their order, for requests of a limited size. An element that is heavier than
    /// the limit gets a portion of its own.
    @_spi(Commands) public func portions(ofAtMost limit: Int, weight: (Element) -> Int) -> [[Element]] {
        var (portions, room) = ([[Element]](), 0)
        for element in self {
            let own = weight(element)
            if portions.isEmpty || own > room {
                portions.append([])
                room = limit
            }
            portions[portions.count - 1].append(element)
            room -= own
        }
        return portions
    }
}
