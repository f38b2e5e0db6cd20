/*
 * A library for LD_PRELOAD that makes one file system fail for a node and its engines, also for
 * files that are open. LAB_DISK names a folder of that file system. The first byte of the file
 * LAB_DISK_MODE is the present mode: see `MODES` in disk-shim.ts.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

enum access { READ, WRITE, SYNC };

static const volatile char *mode = "-";
static const char *folder;
static dev_t device;

__attribute__((constructor)) static void start(void) {
  struct stat status;
  const char *path = getenv("LAB_DISK_MODE");
  folder = getenv("LAB_DISK");
  if (path == NULL || folder == NULL || stat(folder, &status) != 0) abort();
  device = status.st_dev;
  int fd = open(path, O_RDONLY);
  mode = mmap(NULL, 1, PROT_READ, MAP_SHARED, fd, 0);
  if (mode == MAP_FAILED) abort();
  close(fd);
  if (*mode == 'x') _exit(127);
}

/* Returns the error number of an access in the present mode, or 0. */
static int error_of(enum access access) {
  switch (*mode) {
    case 'r': return access == WRITE ? EROFS : 0;
    case 's': return access == SYNC ? EIO : 0;
    case 'f': return EIO;
    default: return 0;
  }
}

static int file_fails(int fd, enum access access) {
  struct stat status;
  int error = error_of(access);
  if (error == 0 || fstat(fd, &status) != 0 || status.st_dev != device) return 0;
  return errno = error;
}

static int path_fails(const char *path, enum access access) {
  int error = error_of(access);
  if (error == 0 || strncmp(path, folder, strlen(folder)) != 0) return 0;
  return errno = error;
}

#define REAL(name) \
  static __typeof__(name) *real; \
  if (real == NULL) real = dlsym(RTLD_NEXT, #name)

#define WRAP(type, name, fails, parameters, ...) \
  type name parameters { \
    REAL(name); \
    return fails ? -1 : real(__VA_ARGS__); \
  }

#define WRAP_OPEN(name) \
  int name(const char *path, int flags, ...) { \
    REAL(name); \
    va_list rest; \
    va_start(rest, flags); \
    int permissions = va_arg(rest, int); \
    va_end(rest); \
    enum access access = flags & (O_WRONLY | O_RDWR | O_CREAT) ? WRITE : READ; \
    return path_fails(path, access) ? -1 : real(path, flags, permissions); \
  }

typedef const struct iovec *buffers;

WRAP_OPEN(open)
WRAP_OPEN(open64)
WRAP(ssize_t, read, file_fails(fd, READ), (int fd, void *b, size_t n), fd, b, n)
WRAP(ssize_t, pread, file_fails(fd, READ), (int fd, void *b, size_t n, off_t at), fd, b, n, at)
WRAP(ssize_t, pread64, file_fails(fd, READ), (int fd, void *b, size_t n, off64_t at), fd, b, n, at)
WRAP(ssize_t, write, file_fails(fd, WRITE), (int fd, const void *b, size_t n), fd, b, n)
WRAP(ssize_t, writev, file_fails(fd, WRITE), (int fd, buffers b, int n), fd, b, n)
WRAP(ssize_t, pwrite, file_fails(fd, WRITE), (int fd, const void *b, size_t n, off_t at), fd, b, n, at)
WRAP(ssize_t, pwrite64, file_fails(fd, WRITE), (int fd, const void *b, size_t n, off64_t at), fd, b, n, at)
WRAP(ssize_t, pwritev64, file_fails(fd, WRITE), (int fd, buffers b, int n, off64_t at), fd, b, n, at)
WRAP(int, ftruncate, file_fails(fd, WRITE), (int fd, off_t size), fd, size)
WRAP(int, ftruncate64, file_fails(fd, WRITE), (int fd, off64_t size), fd, size)
WRAP(int, fsync, file_fails(fd, SYNC), (int fd), fd)
WRAP(int, fdatasync, file_fails(fd, SYNC), (int fd), fd)
WRAP(int, rename, path_fails(to, WRITE), (const char *from, const char *to), from, to)
WRAP(int, link, path_fails(to, WRITE), (const char *from, const char *to), from, to)
WRAP(int, symlink, path_fails(to, WRITE), (const char *from, const char *to), from, to)
WRAP(int, chmod, path_fails(path, WRITE), (const char *path, mode_t bits), path, bits)
WRAP(int, remove, path_fails(path, WRITE), (const char *path), path)
WRAP(int, unlink, path_fails(path, WRITE), (const char *path), path)
WRAP(int, rmdir, path_fails(path, WRITE), (const char *path), path)

/* A folder that exists gives EEXIST, also on a read-only disk. */
WRAP(int, mkdir, access(path, F_OK) != 0 && path_fails(path, WRITE), (const char *path, mode_t bits), path, bits)
