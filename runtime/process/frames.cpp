// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/process/frames_private.hpp>

#include <coppice/actors/detail/clipped.hpp>
#include <coppice/actors/failure_kind.hpp>

#include <cstring>

namespace coppice::detail {

namespace {

using frame_length = std::uint32_t;
constexpr std::size_t max_decoded_bytes = 8 * max_frame_bytes, max_idle_buffer_bytes = 1 << 20,
                      max_cause_bytes = 65'536;

}  // namespace

std::vector<cause_link> links_of(const cause_ptr& chain) {
  std::vector<cause_link> links;
  for (const cause* c = chain.get(); c; c = c->because.get())
    links.push_back({clipped(c->what, max_cause_bytes), c->where, c->incarnation, c->kind});
  return links;
}

cause_ptr chain_of(const std::vector<cause_link>& links) {
  cause_ptr chain;
  for (auto at = links.rbegin(); at != links.rend(); ++at)
    chain = cause_of_kind(at->kind, at->what, at->where, at->incarnation, chain);
  return chain;
}

result<frame_bytes> make_frame(const frames::head& head, ref_port* refs,
                               const std::function<void(writer&)>& body) {
  frame_bytes bytes(sizeof(frame_length));
  writer to{bytes, refs};
  encode(to, head);
  if (body) body(to);
  if (!to.ok() || bytes.size() > max_frame_bytes)
    return error{errc::invalid, std::string{"the value cannot go to another process: "} +
                                    (to.ok() ? "it exceeds 256 MiB; pass it in parts or as a file"
                                             : to.failure())};
  const auto length = static_cast<frame_length>(bytes.size() - sizeof(frame_length));
  std::memcpy(bytes.data(), &length, sizeof length);
  return bytes;
}

bool frame_reader::add(std::span<const std::byte> bytes) {
  if (!is_intact_) return false;
  pending_.insert(pending_.end(), bytes.begin(), bytes.end());
  std::span<const std::byte> rest = pending_;
  for (frame_length length = 0; is_intact_ && rest.size() >= sizeof length;) {
    std::memcpy(&length, rest.data(), sizeof length);
    is_intact_ = length <= max_frame_bytes;
    if (rest.size() - sizeof length < length) break;
    reader from{rest.subspan(sizeof length, length), max_decoded_bytes, &refs_};
    frames::head head;
    is_intact_ = decode(from, head) && to_(head, from);
    rest = rest.subspan(sizeof length + length);
  }
  pending_.erase(pending_.begin(), pending_.end() - std::ssize(rest));
  if (pending_.empty() && pending_.capacity() > max_idle_buffer_bytes) pending_.shrink_to_fit();
  return is_intact_;
}

result<frame_bytes> outcome_frame(std::uint64_t id, const request& x, const wire_type* codec,
                                  ref_port& refs) {
  frames::outcome head{id, x.status, x.stage};
  if (x.failed())
    head.causes = links_of(codec ? codec->failure(&x) : static_cast<const credit_node&>(x).why);
  return make_frame(head, &refs, [&x, codec](writer& to) {
    if (codec && !x.failed()) codec->encode_reply(&x, to);
  });
}

frame_bytes unsent_outcome_frame(std::uint64_t id, const error& why) {
  return *make_frame(frames::outcome{
      id, errc::unanswered, request_stage::begun,
      links_of(make_cause("the request was executed, but its reply is lost", {}, 0, why.why()))});
}

bool apply_outcome(const frames::outcome& head, reader& body, request* x, const wire_type* codec) {
  if (head.code > last_errc || head.stage > request_stage::declined) return false;
  if (head.code != errc{}) {
    x->stage = head.stage;
    answer_failed(x, head.code, chain_of(head.causes));
    return true;
  }
  if (!codec) x->type = &credit_node::as_reply;
  else if (!codec->decode_reply(x, body)) return false;
  answer(x);
  return true;
}

void refuse_message(const cell& receiver, node* x, const error& why) {
  if (x->type->kind == node_kind::event) {
    receiver.home().dead(
        why.code() == errc::invalid ? dead_letter_reason::malformed : dead_letter_reason::overflow,
        *x, &receiver, why.message());
    return destroy(x);
  }
  auto* const asked = static_cast<request*>(x);
  asked->stage = request_stage::waiting;
  answer_failed(asked, why.code(), why.why());
}

owned_span span_from(core& home, const std::string& trace) {
  return trace.empty() ? owned_span{}
                       : home.traces->resume(unpack_context(trace), span_kind::internal);
}

}  // namespace coppice::detail
