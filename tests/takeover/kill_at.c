/* Preloaded into Ottla: kills the process before its KILL_AT-th call that creates, links, renames, deletes, cuts or syncs a file.
 * Calls of all threads count together. With KILL_COUNT it keeps the number so far in that file. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

static void step(void) {
    static long steps;
    long now = __atomic_add_fetch(&steps, 1, __ATOMIC_SEQ_CST);
    const char *at = getenv("KILL_AT"), *count = getenv("KILL_COUNT");
    if (at && now >= atol(at)) kill(getpid(), SIGKILL);
    int file = count ? open(count, O_WRONLY | O_APPEND | O_CREAT, 0600) : -1;
    if (file >= 0 && (write(file, ".", 1) != 1 || close(file) != 0)) abort();
}

#define STEP(name, parameters, arguments) \
    int name parameters { \
        step(); \
        return ((int (*) parameters) dlsym(RTLD_NEXT, #name)) arguments; \
    }

STEP(fsync, (int file), (file))
STEP(fdatasync, (int file), (file))
STEP(ftruncate64, (int file, off64_t size), (file, size))
STEP(mkdir, (const char *path, mode_t mode), (path, mode))
STEP(rmdir, (const char *path), (path))
STEP(rename, (const char *from, const char *to), (from, to))
STEP(unlink, (const char *path), (path))
STEP(unlinkat, (int folder, const char *path, int flags), (folder, path, flags))
STEP(linkat, (int a, const char *from, int b, const char *to, int flags), (a, from, b, to, flags))
