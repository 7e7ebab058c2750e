/// A directory of the kernel's, for its syncs.
final class PosixDirectory: OpenDirectory {
    /// The directory's descriptor, in the form that append queues take.
    let file: PosixFile

    init(path: String, _ descriptor: consuming OwnedDescriptor, disturbed: DisturbedDisk? = nil) {
        file = PosixFile(
            path: path, descriptor: descriptor, isWritable: false, syncMethod: .directory,
            disturbed: disturbed)
    }

    var path: String { file.path }

    func sync() throws(IOError) {
        file.waitForDisturbedSync()
        guard let errno = file.syncMethod.sync(file.descriptor) else { return }
        if let failure = file.syncMethod.failure(errno, path: path) { throw failure }
    }
}
