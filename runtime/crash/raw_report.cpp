// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/crash/raw_report_private.hpp>

#include <coppice/runtime/base/unique_fd_private.hpp>

#include <fcntl.h>
#include <unistd.h>

namespace coppice::detail {

namespace {

/// MessagePack with fixed widths. The codec's writer allocates.
struct fixed_writer {
  void head(char marker, std::uint64_t value, int bytes) noexcept {
    out << std::string_view{&marker, 1};
    while (bytes-- > 0) {
      const auto byte = static_cast<char>(value >> (8 * bytes));
      out << std::string_view{&byte, 1};
    }
  }
  void array(std::size_t size) noexcept { head('\xdc', size, 2); }
  void number(std::uint64_t value) noexcept { head('\xcf', value, 8); }
  void text(std::string_view value) noexcept {
    value = value.substr(0, death_report::max_text_bytes);
    head('\xda', value.size(), 2);
    out << value;
  }

  raw_report::file out;
};

}  // namespace

raw_report::file raw_report::encoded(const crash_registry::identity& of) const noexcept {
  constexpr std::size_t fields_up_to_label = 15, fields_of_suspect = 4, fields_of_frame = 2;
  fixed_writer to;
  to.out << crash_file_header;
  to.array(1);
  to.array(fields_up_to_label);
  to.number(of.process);
  to.text(of.node);
  to.number(of.build);
  to.number(static_cast<std::uint64_t>(at_ms));
  for (const std::string_view each : {signal, detail, who.actor.view(), who.event.view()})
    to.text(each);
  to.array(fields_of_suspect);
  for (const std::string_view each : {who.group.view(), who.key.view(), who.blamed_event()})
    to.text(each);
  to.number(who.payload);
  to.number(stack.place);
  to.array(stack.size);
  for (const raw_stack::frame& frame : stack.frames()) {
    to.array(fields_of_frame);
    to.text(frame.module.view());
    to.number(frame.offset);
  }
  to.array(0);  // `stack`, `progress` and `number` are filled in later
  to.number(0);
  to.number(0);
  to.text(who.label.view());
  return to.out;
}

bool write_unsynced(const char* path, std::string_view bytes) noexcept {
  const unique_fd file{
      ::open(path, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600)};
  return file && ::write(file.get(), bytes.data(), bytes.size()) == std::ssize(bytes);
}

}  // namespace coppice::detail
