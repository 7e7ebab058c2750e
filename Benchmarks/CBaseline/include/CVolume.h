#pragma once

/// The exit status if the machine lacks root, FUSE, loop devices or the file system.
enum { dmq_volume_unavailable = 69 };

/// Mounts a new file system over a limited device, and holds it until a signal or the end of the parent.
/// It takes over the process: exit with the result. SIGUSR1 makes the device hang, and SIGUSR2 resumes it.
///
/// The first line of the output is the path under which other processes reach the volume. If it does not
/// begin with a slash, it is the reason of a failure. The second line has the device and its limits.
int dmq_volume_run(const char *_Nonnull folder, const char *_Nonnull profile,
                   const char *_Nonnull fileSystem);

/// Frees the memory of the blocks that a volume's file system no longer uses; -1 on failure.
int dmq_volume_trim(const char *_Nonnull path);
