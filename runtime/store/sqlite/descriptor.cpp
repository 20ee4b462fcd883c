// SPDX-License-Identifier: BSD-3-Clause
// An SQLite VFS (sqlite.org/vfs.html) whose file names are descriptor numbers. It lets a process
// write a database that has no name, or that is outside its sandbox.
#include <coppice/runtime/store/sqlite/connection_private.hpp>

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>

namespace coppice::store {

namespace {

struct vfs_file {
  sqlite3_file base;
  int descriptor;
  page_buffer* buffer = nullptr;
};

int vfs_descriptor(sqlite3_file* file) { return reinterpret_cast<vfs_file*>(file)->descriptor; }

int vfs_read(sqlite3_file* file, void* into, int size, sqlite3_int64 offset) {
  for (ssize_t done = 0; done < size;) {
    char* const rest = static_cast<char*>(into) + done;
    const auto left = static_cast<std::size_t>(size - done);
    const ssize_t got = ::pread(vfs_descriptor(file), rest, left, offset + done);
    if (got == 0) {
      std::memset(rest, 0, left);
      return SQLITE_IOERR_SHORT_READ;
    }
    if (got > 0) done += got;
    else if (errno != EINTR) return SQLITE_IOERR_READ;
  }
  return SQLITE_OK;
}

int vfs_write(sqlite3_file* file, const void* from, int size, sqlite3_int64 offset) {
  for (ssize_t done = 0; done < size;) {
    const ssize_t wrote = ::pwrite(vfs_descriptor(file), static_cast<const char*>(from) + done,
                                   static_cast<std::size_t>(size - done), offset + done);
    if (wrote > 0) done += wrote;
    else if (wrote == 0 || errno == ENOSPC || errno == EDQUOT) return SQLITE_FULL;
    else if (errno != EINTR) return SQLITE_IOERR_WRITE;
  }
  return SQLITE_OK;
}

sqlite3_io_methods vfs_methods() {
  sqlite3_io_methods methods{};
  methods.iVersion = 1;
  methods.xRead = vfs_read;
  methods.xWrite = vfs_write;
  methods.xTruncate = [](sqlite3_file* file, sqlite3_int64 size) {
    return ::ftruncate(vfs_descriptor(file), size) == 0 ? SQLITE_OK : SQLITE_IOERR_TRUNCATE;
  };
  methods.xFileSize = [](sqlite3_file* file, sqlite3_int64* size) {
    struct stat status {};
    if (::fstat(vfs_descriptor(file), &status) != 0) return SQLITE_IOERR_FSTAT;
    *size = status.st_size;
    return SQLITE_OK;
  };
  methods.xClose = [](sqlite3_file*) { return SQLITE_OK; };
  methods.xSync = methods.xLock = methods.xUnlock = [](sqlite3_file*, int) { return SQLITE_OK; };
  methods.xCheckReservedLock = [](sqlite3_file*, int* locked) {
    *locked = 0;
    return SQLITE_OK;
  };
  methods.xFileControl = [](sqlite3_file*, int, void*) { return SQLITE_NOTFOUND; };
  methods.xSectorSize = [](sqlite3_file*) { return 4'096; };
  methods.xDeviceCharacteristics = [](sqlite3_file*) { return 0; };
  return methods;
}

page_buffer& vfs_buffer(sqlite3_file* file) { return *reinterpret_cast<vfs_file*>(file)->buffer; }

sqlite3_io_methods buffered_vfs_methods() {
  sqlite3_io_methods methods = vfs_methods();
  methods.xRead = [](sqlite3_file*, void* into, int size, sqlite3_int64) {
    std::memset(into, 0, static_cast<std::size_t>(size));
    return SQLITE_IOERR_SHORT_READ;
  };
  methods.xWrite = [](sqlite3_file* file, const void* from, int size, sqlite3_int64 offset) {
    page_buffer& buffer = vfs_buffer(file);
    const auto page_size = static_cast<std::size_t>(size);
    if (buffer.pages.size() * page_size >= page_buffer::max_bytes) {
      buffer.overflowed = true;
      return SQLITE_IOERR_WRITE;
    }
    buffer.pages[offset].assign(static_cast<const char*>(from), page_size);
    buffer.file_size = std::max(buffer.file_size, offset + size);
    return SQLITE_OK;
  };
  methods.xTruncate = [](sqlite3_file* file, sqlite3_int64 size) {
    vfs_buffer(file).file_size = size;
    return SQLITE_OK;
  };
  methods.xFileSize = [](sqlite3_file* file, sqlite3_int64* size) {
    *size = vfs_buffer(file).file_size;
    return SQLITE_OK;
  };
  return methods;
}

int vfs_open(sqlite3_vfs*, const char* name, sqlite3_file* file, int flags, int* granted) {
  static const sqlite3_io_methods methods = vfs_methods();
  file->pMethods = nullptr;
  if (!name || !(flags & SQLITE_OPEN_MAIN_DB)) return SQLITE_CANTOPEN;
  *reinterpret_cast<vfs_file*>(file) = {{&methods},
                                        static_cast<int>(std::strtol(name, nullptr, 10))};
  if (granted) *granted = flags;
  return SQLITE_OK;
}

const char* register_descriptor_vfs() {
  static sqlite3_vfs vfs = *sqlite3_vfs_find(nullptr);  // for time and randomness
  vfs.zName = "coppice-descriptor";
  vfs.szOsFile = sizeof(vfs_file);
  vfs.xOpen = vfs_open;
  vfs.xDelete = [](sqlite3_vfs*, const char*, int) { return SQLITE_OK; };
  vfs.xAccess = [](sqlite3_vfs*, const char*, int, int* exists) {
    *exists = 0;
    return SQLITE_OK;
  };
  vfs.xFullPathname = [](sqlite3_vfs*, const char* name, int size, char* into) {
    sqlite3_snprintf(size, into, "%s", name);
    return SQLITE_OK;
  };
  sqlite3_vfs_register(&vfs, 0);
  return vfs.zName;
}

}  // namespace

result<sqlite_connection> open_descriptor(int descriptor, bool writable) {
  static const char* const vfs = register_descriptor_vfs();
  const std::string uri = "file:" + std::to_string(descriptor) + (writable ? "" : "?immutable=1");
  const int mode = writable ? SQLITE_OPEN_READWRITE : SQLITE_OPEN_READONLY;
  sqlite3* db = nullptr;
  int code = sqlite3_open_v2(uri.c_str(), &db, mode | SQLITE_OPEN_URI | SQLITE_OPEN_NOMUTEX, vfs);
  sqlite_connection opened{db};
  if (code == SQLITE_OK && writable) code = run_sql(db, "PRAGMA journal_mode = OFF");
  if (code != SQLITE_OK)
    return error{errc::failed,
                 std::string{"cannot open the copy of the store: "} + sqlite3_errstr(code)};
  return opened;
}

void buffer_writes(sqlite3* db, page_buffer& buffer) {
  static const sqlite3_io_methods methods = buffered_vfs_methods();
  sqlite3_file* file = nullptr;
  sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, static_cast<void*>(&file));
  reinterpret_cast<vfs_file*>(file)->buffer = &buffer;
  file->pMethods = &methods;
}

}  // namespace coppice::store
