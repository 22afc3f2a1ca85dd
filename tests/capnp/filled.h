#pragma once

// Messages with every field set to something else than its default, and their comparison, field by
// field. A struct is taken apart by the number of its fields: one that is added to base/ doesn't
// compile until it is counted here, and then one that the codec forgets fails the round trip.

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "protocol/all_messages.h"
#include "protocol/storage/row.h"

namespace waggle::testing {

template <typename T>
inline constexpr int kFields = 0;  // 0: not taken apart
template <>
inline constexpr int kFields<Hello> = 11;
template <>
inline constexpr int kFields<SessionOptions> = 8;
template <>
inline constexpr int kFields<Resumption> = 3;
template <>
inline constexpr int kFields<Welcome> = 21;
template <>
inline constexpr int kFields<ResendRange> = 2;
template <>
inline constexpr int kFields<Refused> = 6;
template <>
inline constexpr int kFields<Attached> = 4;
template <>
inline constexpr int kFields<NoSession> = 1;
template <>
inline constexpr int kFields<Fenced> = 2;
template <>
inline constexpr int kFields<Bye> = 2;
template <>
inline constexpr int kFields<Withdraw> = 2;
template <>
inline constexpr int kFields<AgentHeartbeat> = 8;
template <>
inline constexpr int kFields<HeartbeatAck> = 8;
template <>
inline constexpr int kFields<Heartbeat> = 7;
template <>
inline constexpr int kFields<Submit> = 5;
template <>
inline constexpr int kFields<MutationResult> = 4;
template <>
inline constexpr int kFields<SubmitResult> = 3;
template <>
inline constexpr int kFields<Applied> = 3;
template <>
inline constexpr int kFields<StateUpdate> = 12;
template <>
inline constexpr int kFields<DeltaRequest> = 8;
template <>
inline constexpr int kFields<DeltaChunk> = 13;
template <>
inline constexpr int kFields<AskedKey> = 3;
template <>
inline constexpr int kFields<StateRequest> = 15;
template <>
inline constexpr int kFields<Offer> = 6;
template <>
inline constexpr int kFields<OfferBasis> = 8;
template <>
inline constexpr int kFields<Answer> = 3;
template <>
inline constexpr int kFields<StateResponse> = 7;
template <>
inline constexpr int kFields<AnswerDelta> = 6;
template <>
inline constexpr int kFields<MergedOffers> = 3;
template <>
inline constexpr int kFields<OfferOutcome> = 7;
template <>
inline constexpr int kFields<OfferResult> = 5;
template <>
inline constexpr int kFields<RoundOptions> = 6;
template <>
inline constexpr int kFields<SyncRequest> = 4 + kFields<RoundOptions>;
template <>
inline constexpr int kFields<KeyReport> = 14;
template <>
inline constexpr int kFields<SyncReport> = 18;
template <>
inline constexpr int kFields<GetQuery> = 2;
template <>
inline constexpr int kFields<ListQuery> = 8;
template <>
inline constexpr int kFields<WriteOrigin> = 3;
template <>
inline constexpr int kFields<LogPosition> = 2;
template <>
inline constexpr int kFields<LogOperation> = 8;
template <>
inline constexpr int kFields<LogQuery> = 7;
template <>
inline constexpr int kFields<LogPage> = 3;
template <>
inline constexpr int kFields<KeyVersion> = 2;
template <>
inline constexpr int kFields<VersionsQuery> = 1;
template <>
inline constexpr int kFields<Query> = 3;
template <>
inline constexpr int kFields<AgentInfo> = 8;
template <>
inline constexpr int kFields<AgentsQuery> = 3;
template <>
inline constexpr int kFields<SwarmInfo> = 10;
template <>
inline constexpr int kFields<NamedCount> = 2;
template <>
inline constexpr int kFields<QueryResult> = 19;
template <>
inline constexpr int kFields<InspectQuery> = 5;
template <>
inline constexpr int kFields<CompactRequest> = 4;
template <>
inline constexpr int kFields<CompactResult> = 6;
template <>
inline constexpr int kFields<ErrorReply> = 5;
template <>
inline constexpr int kFields<EphemeralEntry> = 6;
template <>
inline constexpr int kFields<EphemeralWrite> = 3;
template <>
inline constexpr int kFields<EphemeralRefusal> = 4;
template <>
inline constexpr int kFields<EphemeralResult> = 4;
template <>
inline constexpr int kFields<EphemeralUpdate> = 6;
template <>
inline constexpr int kFields<EphemeralRequest> = 2;
template <>
inline constexpr int kFields<EphemeralState> = 6;
template <>
inline constexpr int kFields<ClaimRequest> = 20;
template <>
inline constexpr int kFields<ClaimResult> = 19;
template <>
inline constexpr int kFields<PrefetchedTask> = 3;
template <>
inline constexpr int kFields<AwaitQuery> = 9;
template <>
inline constexpr int kFields<EpochEnd> = 3;
template <>
inline constexpr int kFields<Cursor> = 2;
template <>
inline constexpr int kFields<Hash128> = 2;
template <>
inline constexpr int kFields<Hlc> = 1;
template <>
inline constexpr int kFields<Register> = 2;
template <>
inline constexpr int kFields<Counter> = 1;
template <>
inline constexpr int kFields<Writer> = 3;
template <>
inline constexpr int kFields<Dot> = 3;
template <>
inline constexpr int kFields<Record> = 17;
template <>
inline constexpr int kFields<Change> = 0;
template <>
inline constexpr int kFields<PutOp> = 3;
template <>
inline constexpr int kFields<DeleteOp> = 1;
template <>
inline constexpr int kFields<IncrOp> = 2;
template <>
inline constexpr int kFields<SetAddOp> = 2;
template <>
inline constexpr int kFields<SetRemoveOp> = 2;
template <>
inline constexpr int kFields<ExpectVersion> = 1;
template <>
inline constexpr int kFields<ExpectMine> = 1;
template <>
inline constexpr int kFields<Dependency> = 2;
template <>
inline constexpr int kFields<Entry> = 10;
template <>
inline constexpr int kFields<OwnThrough> = 2;
template <>
inline constexpr int kFields<Context> = 4;
template <>
inline constexpr int kFields<Mutation> = 10;
template <>
inline constexpr int kFields<RemoteWrite> = 6;
template <>
inline constexpr int kFields<TaskAttempt> = 3;
template <>
inline constexpr int kFields<Outcome> = 16;
template <>
inline constexpr int kFields<StoredSchedule> = 11;
template <>
inline constexpr int kFields<StoreRow> = 3;
template <>
inline constexpr int kFields<HeadSample> = 2;
template <>
inline constexpr int kFields<SwarmRow> = 21;
template <>
inline constexpr int kFields<OwnEpoch> = 2;
template <>
inline constexpr int kFields<WriterRow> = 10;
template <>
inline constexpr int kFields<RefusedWrite> = 4;
template <>
inline constexpr int kFields<ReceiptInput> = 11;
template <>
inline constexpr int kFields<Receipt> = 11;
template <>
inline constexpr int kFields<ConflictsQuery> = 3;
template <>
inline constexpr int kFields<ReceiptsQuery> = 3;
template <>
inline constexpr int kFields<ReceiptPlace> = 3;
template <>
inline constexpr int kFields<ParkedConflict> = 7;
template <>
inline constexpr int kFields<ConflictSide> = 9;
template <>
inline constexpr int kFields<IdentityRow> = 3;
template <>
inline constexpr int kFields<HeldState> = 4;
template <>
inline constexpr int kFields<RelayRequest> = 2;
template <>
inline constexpr int kFields<DeliveryOptions> = 7;
template <>
inline constexpr int kFields<Millis> = 1;
template <>
inline constexpr int kFields<SubscriptionPoll> = 15;
template <>
inline constexpr int kFields<UnchangedStream> = 2;
template <>
inline constexpr int kFields<SubscriptionUpdate> = 13;
template <>
inline constexpr int kFields<OfferHints> = 4;
template <>
inline constexpr int kFields<UnusedOffer> = 3;
template <>
inline constexpr int kFields<Schedule> = 9;
template <>
inline constexpr int kFields<ScheduleInfo> = 13;
template <>
inline constexpr int kFields<PresenceRequest> = 4;
template <>
inline constexpr int kFields<PresenceReply> = 4;
template <>
inline constexpr int kFields<PresenceAck> = 2;
template <>
inline constexpr int kFields<RealtimePacket> = 4;
template <>
inline constexpr int kFields<DeleteSwarmRequest> = 3;
template <>
inline constexpr int kFields<DeleteSwarmResult> = 5;
template <>
inline constexpr int kFields<Stub> = 5;
template <>
inline constexpr int kFields<UploadRequest> = 7;
template <>
inline constexpr int kFields<UploadResult> = 3;
template <>
inline constexpr int kFields<ValueChunk> = 3;
template <>
inline constexpr int kFields<ValueRequest> = 3;
template <>
inline constexpr int kFields<ValueResult> = 3;

template <typename T>
auto fields_of(T& value) {
  constexpr int kCount = kFields<std::remove_const_t<T>>;
  // A structured binding cannot take apart a struct whose base has fields too.
  if constexpr (std::is_same_v<const T, const SyncRequest>) {
    std::conditional_t<std::is_const_v<T>, const RoundOptions, RoundOptions>& options = value;
    return std::tuple_cat(std::tie(value.session, value.request, value.keys, value.all),
                          fields_of(options));
  } else if constexpr (std::is_same_v<const T, const Schedule>) {
    return std::tie(value.name, value.swarm, value.keys, value.every_millis, value.priority,
                    value.min_offers, value.cron, value.time_zone, value.overlap);
  } else if constexpr (kCount == 1) {
    auto& [a] = value;
    return std::tie(a);
  } else if constexpr (kCount == 2) {
    auto& [a, b] = value;
    return std::tie(a, b);
  } else if constexpr (kCount == 3) {
    auto& [a, b, c] = value;
    return std::tie(a, b, c);
  } else if constexpr (kCount == 4) {
    auto& [a, b, c, d] = value;
    return std::tie(a, b, c, d);
  } else if constexpr (kCount == 5) {
    auto& [a, b, c, d, e] = value;
    return std::tie(a, b, c, d, e);
  } else if constexpr (kCount == 6) {
    auto& [a, b, c, d, e, f] = value;
    return std::tie(a, b, c, d, e, f);
  } else if constexpr (kCount == 7) {
    auto& [a, b, c, d, e, f, g] = value;
    return std::tie(a, b, c, d, e, f, g);
  } else if constexpr (kCount == 8) {
    auto& [a, b, c, d, e, f, g, h] = value;
    return std::tie(a, b, c, d, e, f, g, h);
  } else if constexpr (kCount == 9) {
    auto& [a, b, c, d, e, f, g, h, i] = value;
    return std::tie(a, b, c, d, e, f, g, h, i);
  } else if constexpr (kCount == 10) {
    auto& [a, b, c, d, e, f, g, h, i, j] = value;
    return std::tie(a, b, c, d, e, f, g, h, i, j);
  } else if constexpr (kCount == 11) {
    auto& [a, b, c, d, e, f, g, h, i, j, k] = value;
    return std::tie(a, b, c, d, e, f, g, h, i, j, k);
  } else if constexpr (kCount == 12) {
    auto& [a, b, c, d, e, f, g, h, i, j, k, l] = value;
    return std::tie(a, b, c, d, e, f, g, h, i, j, k, l);
  } else if constexpr (kCount == 13) {
    auto& [a, b, c, d, e, f, g, h, i, j, k, l, m] = value;
    return std::tie(a, b, c, d, e, f, g, h, i, j, k, l, m);
  } else if constexpr (kCount == 14) {
    auto& [a, b, c, d, e, f, g, h, i, j, k, l, m, n] = value;
    return std::tie(a, b, c, d, e, f, g, h, i, j, k, l, m, n);
  } else if constexpr (kCount == 15) {
    auto& [a, b, c, d, e, f, g, h, i, j, k, l, m, n, o] = value;
    return std::tie(a, b, c, d, e, f, g, h, i, j, k, l, m, n, o);
  } else if constexpr (kCount == 16) {
    auto& [a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p] = value;
    return std::tie(a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p);
  } else if constexpr (kCount == 21) {
    auto& [a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u] = value;
    return std::tie(a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u);
  } else if constexpr (kCount == 20) {
    auto& [a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t] = value;
    return std::tie(a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t);
  } else if constexpr (kCount == 19) {
    auto& [a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s] = value;
    return std::tie(a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s);
  } else if constexpr (kCount == 18) {
    auto& [a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r] = value;
    return std::tie(a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r);
  } else {
    static_assert(kCount == 17, "name the type in kFields");
    auto& [a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q] = value;
    return std::tie(a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q);
  }
}

template <typename T>
inline constexpr bool kIsVector = false;
template <typename T>
inline constexpr bool kIsVector<std::vector<T>> = true;
template <typename T>
inline constexpr bool kIsVariant = false;
template <typename... Ts>
inline constexpr bool kIsVariant<std::variant<Ts...>> = true;

// Field by field, through pointers.
template <typename T>
[[nodiscard]] bool same(const T& a, const T& b) {
  if constexpr (kFields<T> > 0) {
    return [&]<std::size_t... I>(std::index_sequence<I...>) {
      const auto fields_a = fields_of(a);
      const auto fields_b = fields_of(b);
      return (same(std::get<I>(fields_a), std::get<I>(fields_b)) && ...);
    }(std::make_index_sequence<kFields<T>>());
  } else if constexpr (kIsVector<T>) {
    if (a.size() != b.size()) return false;
    for (std::size_t i = 0; i < a.size(); ++i) {
      if (!same(a[i], b[i])) return false;
    }
    return true;
  } else if constexpr (std::is_same_v<T, Message>) {
    return a.index() == b.index() &&
           visit_alternative(
               [&]<typename Held>(const Held& held) { return same(held, get_as<Held>(b)); }, a);
  } else if constexpr (kIsVariant<T>) {
    return a.index() == b.index() && std::visit(
                                         [&](const auto& held) {
                                           using Held = std::remove_cvref_t<decltype(held)>;
                                           return same(held, std::get<Held>(b));
                                         },
                                         a);
  } else if constexpr (std::is_same_v<T, std::optional<AnswerDelta>>) {
    return a.has_value() == b.has_value() && (!a || same(*a, *b));
  } else if constexpr (std::is_same_v<T, std::weak_ptr<const PreparedDelta>>) {
    return a.lock() == b.lock();
  } else if constexpr (std::is_same_v<T, ReceiptRow>) {
    return a.at == b.at && a.index == b.index && a.receipt == b.receipt;
  } else if constexpr (std::is_same_v<T, RecordPtr>) {
    return (a == nullptr) == (b == nullptr) && (a == nullptr || same(*a, *b));
  } else if constexpr (std::is_same_v<T, std::shared_ptr<const Choice>> ||
                       std::is_same_v<T, std::shared_ptr<const Signature>>) {
    return (a == nullptr) == (b == nullptr) && (a == nullptr || *a == *b);
  } else if constexpr (std::is_empty_v<T>) {
    return true;
  } else {
    return a == b;
  }
}

// Gives values that are all different. `turn` chooses among the alternatives of unions, so that the
// turns 0..5 reach all of them.
class Filler {
 public:
  explicit Filler(std::uint64_t turn) : turn_(turn), next_(100 + 1000 * turn) {}

  template <typename T>
  [[nodiscard]] T make() {
    T value{};
    fill(value);
    return value;
  }

  template <typename T>
  void fill(T& value) {
    if constexpr (std::is_same_v<T, bool>) {
      value = !value;
    } else if constexpr (std::is_integral_v<T>) {
      value = static_cast<T>(next_++);
    } else if constexpr (std::is_enum_v<T>) {
      fill_enum(value);
    } else if constexpr (kIsVector<T>) {
      value.resize(3);
      for (auto& element : value) fill(element);
    } else {
      static_assert(kFields<T> > 0, "name the type in kFields or give it a fill()");
      std::apply([this](auto&... fields) { (this->fill(fields), ...); }, fields_of(value));
      repair(value);
    }
  }

 private:
  void fill(std::optional<Revision>& value) { fill(value.emplace()); }
  void fill(std::optional<Cursor>& value) { fill(value.emplace()); }
  void fill(std::optional<std::int64_t>& value) { fill(value.emplace()); }
  template <typename Tag>
  void fill(StrongInt<Tag>& value) {
    value = StrongInt<Tag>(next_++);
  }
  template <typename Tag>
  void fill(StrongText<Tag>& value) {
    value = StrongText<Tag>("näme-" + std::to_string(next_++));
  }
  void fill(std::string& value) { value = "text \xe2\x82\xac " + std::to_string(next_++); }
  template <std::size_t Size>
  void fill(std::array<std::uint8_t, Size>& value) {
    for (std::uint8_t& byte : value) byte = static_cast<std::uint8_t>(next_++ | 1);
  }
  void fill(Metadata& value) {
    for (int i = 0; i < 2; ++i) {
      std::string name;
      std::string text;
      fill(name);
      fill(text);
      value.emplace(name, text);
    }
    value.emplace("with an empty text", "");
  }
  void fill(std::map<std::string, Stub>& value) {
    value = {{"a", make<Stub>()}, {"b", make<Stub>()}};
  }
  void fill(Amount& value) { value = next_++; }
  void fill(OrSet& value) {
    for (int i = 0; i < 3; ++i) {
      std::string element;
      fill(element);
      value.elements.set(element + '\xff', make<std::vector<Dot>>());
    }
  }
  void fill(Value& value) {
    switch (turn_++ % 3) {
      case 0:
        value = make<Register>();
        break;
      case 1:
        value = make<Counter>();
        break;
      default:
        fill(value.emplace<OrSet>());
        break;
    }
  }
  void fill(std::optional<Value>& value) { fill(value.emplace()); }
  void fill(std::optional<ReceiptPlace>& value) { fill(value.emplace()); }
  void fill(std::optional<OwnEpoch>& value) { fill(value.emplace()); }
  void fill(std::optional<Register>& value) { fill(value.emplace()); }
  void fill(std::optional<Hash128>& value) { fill(value.emplace()); }
  void fill(std::optional<Signature>& value) { fill(value.emplace()); }
  void fill(std::optional<AnswerDelta>& value) { fill(value.emplace()); }
  void fill(std::optional<Hlc>& value) { fill(value.emplace()); }
  void fill(std::optional<ValueType>& value) { value = ValueType::kMap; }
  void fill(VectorClock& value) { value = {{"a", next_++}, {"b", next_++}}; }
  void fill(std::optional<MergeState>& value) {
    value = {{}, {{next_++, make<Hlc>()}}, make<VectorClock>()};
    value->shares[{next_++, AgentId("a")}] = {-7, 5, 6};
  }
  void fill(BaseDetails& value) {
    value = {make<Revision>(), true};
    if (turn_ % 3 == 0) value.subject = BaseDetails::Overwrite{make<Seq>(), make<Hlc>()};
    if (turn_ % 3 == 1) value.subject = BaseDetails::Positions{make<Revision>()};
    if (turn_ % 3 == 2) value.subject = BaseDetails::DocumentPart{true, {next_++, next_++}};
  }
  void fill(PartDatesPtr&) {}
  void fill(MergeStatePtr&) {}                       // stored, but never sent
  void fill(std::weak_ptr<const PreparedDelta>&) {}  // neither stored nor sent
  static void fill(DeliveryOptions& value) {
    value = {ConsistencyLevel::kTemporal, 7, Millis{10}, Millis{20}, Millis{30}, Millis{40}, 50};
  }
  void fill(Op& value) {
    switch (turn_++ % 5) {
      case 0:
        value = make<PutOp>();
        break;
      case 1:
        value = DeleteOp{};
        break;
      case 2:
        value = IncrOp{-static_cast<std::int64_t>(next_++)};
        break;
      case 3:
        value = make<SetAddOp>();
        break;
      default:
        value = make<SetRemoveOp>();
        break;
    }
  }
  void fill(Expect& value) {
    switch (turn_++ % 4) {
      case 2:
        value = ExpectUnchanged{};
        break;
      case 0:
        value = make<ExpectVersion>();
        break;
      case 1:
        value = make<ExpectMine>();
        break;
      default:
        value = std::monostate{};
        break;
    }
  }
  void fill(Change& value) {
    fill(value.key);
    fill(value.record);
  }
  // Its swarm is the session's, and not in the message.
  void fill(ReceiptRow& value) {
    fill(value.at);
    fill(value.index);
    fill(value.receipt);
  }
  void fill(std::shared_ptr<const Choice>& value) {
    value =
        std::make_shared<const Choice>(Choice{make<std::string>(), Revision(1), make<Writer>()});
  }
  void fill(std::shared_ptr<const Signature>& value) {
    Signature signature{};
    fill(signature);
    value = std::make_shared<const Signature>(signature);
  }
  void fill(RecordPtr& value) { value = std::make_shared<const Record>(make<Record>()); }
  void fill(Ask& value) {
    switch (turn_ % 8) {
      case 0:
        value = make<GetQuery>();
        break;
      case 1:
        value = make<ListQuery>();
        break;
      case 2:
        value = StatusQuery{};
        break;
      case 3:
        value = make<ConflictsQuery>();
        break;
      case 4:
        value = make<ReceiptsQuery>();
        break;
      case 6:
        value = make<InspectQuery>();
        break;
      case 7:
        value = make<AwaitQuery>();
        break;
      default:
        value = make<AgentsQuery>();
        break;
    }
  }

  template <typename Enum>
  static void choose(Enum& value, Enum one, Enum other) {
    value = value == one ? other : one;
  }
  static void fill_enum(Code& v) { choose(v, Code::kInternal, Code::kConflict); }
  static void fill_enum(ClaimVerb& v) { choose(v, ClaimVerb::kHandover, ClaimVerb::kRelease); }
  static void fill_enum(AwaitSubject& v) { v = AwaitSubject::kTasks; }
  static void fill_enum(AttemptEnd& v) { v = AttemptEnd::kGivenBack; }
  static void fill_enum(MutationKind& v) { v = MutationKind::kComputed; }
  static void fill_enum(Level& v) { v = Level::kDurable; }
  static void fill_enum(Reason& v) { v = Reason::kBaseLost; }
  static void fill_enum(ConflictKind& v) { v = ConflictKind::kDataInconsistency; }
  static void fill_enum(ContentType& v) { choose(v, ContentType::kBytes, ContentType::kJson); }
  static void fill_enum(ValueType&) {}  // the type that has a member of its own in the schema
  static void fill_enum(RelayMode& v) { v = RelayMode::kRounds; }
  static void fill_enum(Packing& v) { v = Packing::kGzip; }
  static void fill_enum(Parting& v) { v = Parting::kLost; }
  static void fill_enum(TotalKind& v) { v = TotalKind::kCorrection; }
  static void fill_enum(Role& v) { v = Role::kClient; }
  static void fill_enum(Priority& v) { v = Priority::kCritical; }
  static void fill_enum(Health& v) { v = Health::kFailed; }
  static void fill_enum(OfferBasis::Source& v) { v = OfferBasis::Source::kExplicit; }
  static void fill_enum(OfferFate& v) { v = OfferFate::kSuperseded; }
  static void fill_enum(AnswerKind& v) { v = AnswerKind::kOffer; }
  void fill_enum(RoundOutcome& v) const {
    v = turn_ % 2 == 0 ? RoundOutcome::kPartial : RoundOutcome::kRejected;
  }

  // What must hold between fields.
  template <typename T>
  static void repair(T&) {}
  static void repair(Submit& submit) {
    for (Mutation& mutation : submit.mutations) mutation.incarnation = Incarnation(77);
    submit.packed.clear();
  }
  static void repair(MutationResult& result) { result.followers = 0; }  // decoding expands them
  static void repair(ValueChunk& chunk) {
    chunk.stub.size = kLargeValueBytes;
    chunk.index %= chunk.stub.chunks();
  }
  static void repair(StateRequest& request) { request.all = false; }
  static void repair(SyncRequest& request) { request.all = false; }
  static void repair(AwaitQuery& query) { query.after = {}; }  // not for tasks
  static void repair(WriterRow& row) { row.gone = false; }
  static void repair(Record& record) {
    record.ephemeral = record.as_put = false;
    record.others_until = Record().others_until;
  }
  void repair(EphemeralUpdate& update) { make_ephemeral(update.changes); }
  void repair(EphemeralState& state) { make_ephemeral(state.changes); }
  void make_ephemeral(std::vector<Change>& changes) {
    for (Change& change : changes) {
      auto record = std::make_shared<Record>(*change.record);
      record->value = make<Register>();
      record->ephemeral = true;
      change.record = std::move(record);
    }
  }

  std::uint64_t turn_;
  std::uint64_t next_;
};

// One message of each type, in the order of Message.
[[nodiscard]] inline std::vector<Message> filled_messages(std::uint64_t turn) {
  std::vector<Message> messages;
  Alternatives<Message>::for_each(
      [&]<typename T>(const T&) { messages.push_back(Filler(turn).make<T>()); });
  return messages;
}

// The same with nothing but the names that a message can't be without.
[[nodiscard]] inline std::vector<Message> bare_messages() {
  std::vector<Message> messages;
  const auto bare = []<typename T>(T message) {
    if constexpr (requires { message.swarm = SwarmId("s"); }) message.swarm = SwarmId("s");
    if constexpr (std::is_same_v<T, UploadRequest>) message.key = Key("k");
    if constexpr (requires { message.agent = AgentId("a"); }) message.agent = AgentId("a");
    return message;
  };
  Alternatives<Message>::for_each([&](const auto& empty) { messages.push_back(bare(empty)); });
  return messages;
}

}  // namespace waggle::testing
