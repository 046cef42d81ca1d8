// The command `troupe import`. It reads the file three times: to learn how its columns are spelled,
// to check the rows and compare them with the record of earlier runs, and to send them. A fourth
// reading collects the rejected rows, if there are any.
#include <csignal>
#include <deque>
#include <filesystem>
#include <fstream>
#include <iostream>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/str_join.h"
#include "import_record.h"
#include "import_request.h"
#include "module_commands.h"
#include "progress.h"
#include "row_calls.h"
#include "row_sender.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/call_fingerprint.h"
#include "troupe/actors/calls/limits.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/membership/map/restoration.h"
#include "troupe/runtime/certificates.h"
#include "troupe/runtime/hashed_id.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

constexpr char kImportHelp[] = R"(
  import FILE TYPE METHOD  calls a method for each row of a CSV or JSON Lines file, once, also if it
                           is run again: `troupe import deposits.csv Account deposit --key id`.
                           With TYPE/KEY in place of TYPE, all rows go to one actor)";

constexpr char kImportCompletion[] = R"bash(
    import:0) COMPREPLY=($(compgen -f -- "$word")) ;;
    import:1) COMPREPLY=($(compgen -W "$(troupe schema "${access[@]}" 2>/dev/null)" -- "$word")) ;;
    import:2)
      COMPREPLY=($(compgen -W "$(troupe schema "${words[1]%%/*}" "${access[@]}" 2>/dev/null |
        sed -n '/^interface/,/^}/s/^  \([A-Za-z0-9]*\) @.*/\1/p')" -- "$word")) ;;)bash";

constexpr int kExitWithRejectedRows = 3, kExitWithUnknownRows = 4;
constexpr uint64_t kImportRowsMax = 1'000'000'000;  // The numbers of calls have 32 bits.
constexpr uint64_t kShownRejectionsMax = 20;        // The file of rejected rows has all.
// A file that has most of the first rows of another import among its own first rows is a copy.
constexpr size_t kFirstRowsOfOther = 16, kFirstRowsOfOwn = 256;

// ---- Earlier runs

bool MayHaveChangedActor(const RowEntry& entry) {
  return entry.state() == RowState::kImported || entry.state() == RowState::kOpen;
}

// Finds the rows of a record in a file that may have been edited since (README.md I5).
class EarlierRows {
 public:
  explicit EarlierRows(ImportRecord& record) : record_(record) {}

  // Call it for the rows in the file's order. Returns nothing for a new row.
  std::optional<RowEntry> Take(uint64_t fingerprint, uint64_t line) {
    while (next_ < record_.head.rows && ahead_.size() < kAheadMax &&
           (ahead_.empty() || !MayHaveChangedActor(ahead_.back()))) {
      const RowEntry entry = record_.At(next_++);
      if (entry.state() != RowState::kBad) ahead_.push_back(entry);
    }
    const auto found = std::ranges::find(ahead_, fingerprint, &RowEntry::fingerprint);
    if (found == ahead_.end()) {
      if (ahead_.size() == kAheadMax) ahead_.pop_front();
      return std::nullopt;
    }
    const RowEntry entry = *found;
    ahead_.erase(MayHaveChangedActor(entry) ? ahead_.begin() : found, found + 1);
    if (MayHaveChangedActor(entry)) last_line_ = line;
    return entry;
  }

  // Call these after the last row.
  bool IsOneMissing() {
    while (next_ < record_.head.rows) {
      if (MayHaveChangedActor(record_.At(next_++))) return true;
    }
    return !ahead_.empty() && MayHaveChangedActor(ahead_.back());
  }
  uint64_t last_line() const { return last_line_; }  // Of the last sent row that was found.

 private:
  // So many rows may be deleted in one place, and yet the next imported one is found.
  static constexpr size_t kAheadMax = 4096;

  ImportRecord& record_;
  uint64_t next_ = 0;
  std::deque<RowEntry> ahead_;  // Rejected and waiting rows, and then at most one other.
  uint64_t last_line_ = 0;
};

std::string DescribeImport(const ImportHead& head) {
  return absl::FormatTime("the import of %F %H:%M", head.begun(), absl::LocalTimeZone());
}

std::string AdviceToBeginAgain(const ImportHead& head) {
  return "to import all rows once more, add --again " + head.name();
}

std::string CountOfRows(uint64_t rows) { return absl::StrCat(rows, rows == 1 ? " row" : " rows"); }

// Returns a text such as 17,20-31.
std::string RangesOfLines(const std::vector<RowToSend>& sorted) {
  std::vector<std::string> ranges;
  for (size_t first = 0, last = 0; first < sorted.size(); first = ++last) {
    while (last + 1 < sorted.size() && sorted[last + 1].line == sorted[last].line + 1) ++last;
    ranges.push_back(first == last ? absl::StrCat(sorted[first].line)
                                   : absl::StrCat(sorted[first].line, "-", sorted[last].line));
  }
  return absl::StrJoin(ranges, ",");
}

// ---- The import

class ImportRun {
 public:
  explicit ImportRun(const ImportRequest& request)
      : request_(request),
        connection_(request.cluster),
        map_(ClientAccess(connection_.client).map()),
        json_(
            ClientAccess(connection_.client).Origin(), [map = map_] { return map; }, nullptr),
        schema_(FetchSchema()),
        method_(FindMethod()),
        calls_(method_.params, *map_, request.calls),
        file_(request.file, [this](std::string_view name) { return calls_.IsColumn(name); }) {}

  int Run() {
    // Taking the locks comes first, so that a second import of the file fails at once.
    if (!request_.is_dry) record_ = ImportRecord::Draft(RecordOf(request_.file.path));
    earlier_ = ImportRecord::Open(RecordOf(request_.file.path), request_.is_dry
                                                                    ? ImportRecord::Access::kLook
                                                                    : ImportRecord::Access::kLock);
    Survey();
    const bool is_given_up = earlier_ != nullptr && earlier_->head.name() == request_.again;
    Check(is_given_up ? nullptr : earlier_.get());
    if (earlier_ == nullptr) RefuseCopy();
    if (request_.is_dry || is_done_) return Report();
    Send();
    if (!unknown_.empty()) return ReportUnknown();
    if (!stopped_.empty()) {
      PrintError(absl::StrCat(stopped_, "\nThe import has stopped with ", CountOfRows(waiting_),
                              " left. Run the same command again to go on."));
      return 1;
    }
    WriteRejected();
    record_->head.rejected_written = WhenRejectedWritten();
    record_->head.is_finished = 1;
    record_->Sync();
    return Report();
  }

 private:
  struct CheckedRow {
    RowCall call;
    uint64_t fingerprint;
  };

  JsonCalls::SharedSchema FetchSchema() {
    const auto type = json_.TypeNamed(request_.sending.type);
    if (!type.ok()) Throw(Failed(std::string(type.status().message())));
    return json_.SchemaOf(*type).wait(connection_.wait_scope());
  }

  const TypeSchema::Method& FindMethod() const {
    const TypeSchema::Method* const method = schema_->Find(request_.sending.method);
    if (method != nullptr && !method->read_only) return *method;
    std::vector<std::string> names;
    for (const auto& [name, one] : schema_->methods()) {
      if (!one.read_only) names.push_back(name);
    }
    Throw(
        Failed(absl::StrCat("type ", schema_->name(), " has no method ", request_.sending.method,
                            " that may change it; expected one of ", absl::StrJoin(names, ", "))));
  }

  // ---- Files

  std::filesystem::path InDirectory(const std::string& name) const {
    const std::filesystem::path file = request_.file.path;
    return (request_.directory.empty() ? file.parent_path()
                                       : std::filesystem::path(request_.directory)) /
           name;
  }
  std::string Target() const { return absl::StrCat(".", schema_->name(), "-", method_.name); }
  std::string RecordOf(const std::filesystem::path& file) const {
    return InDirectory(file.filename().string() + Target() + ".import");
  }
  std::string RejectedPath() const {
    const std::filesystem::path file = request_.file.path;
    const std::string stem = file.stem();
    return InDirectory(stem + (absl::StrContains(stem, Target()) ? "" : Target()) + ".rejected" +
                       file.extension().string());
  }

  int64_t WhenRejectedWritten() const {  // 0 if there is no such file.
    std::error_code absent;
    const auto time = std::filesystem::last_write_time(RejectedPath(), absent);
    return absent ? 0 : time.time_since_epoch().count();
  }
  // The file of an earlier run may have rows that are sent now. A user's edits of it are kept.
  void RemoveRejected() {
    const std::string path = RejectedPath();
    const int64_t written = WhenRejectedWritten();
    if (written == 0) return;
    if (earlier_ != nullptr && earlier_->head.rejected_written == written) {
      ::unlink(path.c_str());
    } else if (::rename(path.c_str(), (path + "~").c_str()) == 0) {
      Say(absl::StrCat(path, " is out of date, and has been renamed to ", path, "~"));
    }
  }

  // ---- Checking

  void Say(const std::string& text) {
    progress_.End();
    has_said_ = true;
    std::cerr << Printable(text) << "\n";
  }

  void Survey() {
    progress_.Begin("reading");
    head_.rows = calls_.Survey(file_, progress_);
    if (head_.rows > kImportRowsMax)
      Throw(Failed(absl::StrCat("the file has more than ", kImportRowsMax, " rows: split it")));
    if (file_.title_rows() > 0) {
      Say(absl::StrCat("line ", file_.header_line(), " is the header, and the ",
                       CountOfRows(file_.title_rows()), " above it will not be imported"));
    }
    for (const std::string& judgement : calls_.Judgements()) Say(judgement);
  }

  absl::StatusOr<CheckedRow> CheckRow(const FileRow& row) {
    auto call = calls_.Convert(row);
    if (!call.ok()) return call.status();
    if (call->json.size() > kCallBytesMax)
      return absl::InvalidArgumentError(
          absl::StrCat("a call has at most ", kCallBytesMax, " bytes"));
    try {
      const uint64_t params = FingerprintOf(method_.interface_id, method_.id,
                                            json_.ParamsOf(method_, call->json), method_.params);
      const uint64_t fingerprint = DerivedId({params, 0}, {schema_->id(), call->key}, 0, 0, 0).lo;
      return CheckedRow{*std::move(call), fingerprint};
    } catch (const kj::Exception& error) {
      return absl::InvalidArgumentError(Words(error));
    }
  }

  std::string Show(const RowCall& call) {
    const Payload params = json_.ParamsOf(method_, call.json);
    return absl::StrCat(schema_->name(), "/", ShownKey(call.key), " ",
                        json_.Show(method_.params, params.words().asBytes()));
  }

  uint64_t Credentials() const {
    std::string all = head_.session.ToString() + request_.sending.token;
    if (!request_.cluster.certs.empty())
      all += ReadCertificateFiles(request_.cluster.certs).value_or(Certificates{}).certificate;
    return HashedId(all).lo;
  }

  void BeginHead(const ImportRecord* earlier) {
    head_.session = earlier != nullptr ? earlier->head.session
                                       : ClientAccess(connection_.client).host().RandomId();
    head_.begun_micros =
        earlier != nullptr ? earlier->head.begun_micros : absl::ToUnixMicros(absl::Now());
    if (earlier != nullptr) head_.next_call = earlier->head.next_call;
    head_.cluster = map_->cluster;
    head_.history = HistoryOfType(schema_->id(), *map_);
    head_.credentials = Credentials();
    if (record_ != nullptr) record_->head = head_;
  }

  // Gives each row its entry in the new record.
  void Check(ImportRecord* earlier) {
    BeginHead(earlier);
    std::optional<EarlierRows> earlier_rows;
    if (earlier != nullptr) earlier_rows.emplace(*earlier);
    ForEachRow("checking", [&](uint64_t index, const FileRow& row) {
      const auto checked = CheckRow(row);
      RowEntry entry{checked.ok() ? checked->fingerprint : HashedId(row.whole).lo};
      if (!checked.ok()) entry.Become(RowState::kBad);
      if (checked.ok() && earlier_rows)
        entry = earlier_rows->Take(entry.fingerprint, row.line).value_or(entry);
      if (entry.state() == RowState::kOpen)
        open_.push_back({index, row.line, entry, checked->call});
      if (request_.is_dry) ShowInDryRun(row, checked, entry, earlier);
      Note(index, entry, earlier);
    });
    progress_.End();
    if (earlier_rows && earlier != nullptr) CompareWith(earlier->head, *earlier_rows);
  }

  void Note(uint64_t index, RowEntry entry, const ImportRecord* earlier) {
    head_.digest = DerivedId({head_.digest, entry.fingerprint}, {}, 0, 0, 0).lo;
    if (first_rows_.size() < kFirstRowsOfOwn) first_rows_.insert(entry.fingerprint);
    const RowState state = entry.state();
    ++(state == RowState::kImported                              ? imported_before_
       : state == RowState::kBad || state == RowState::kRejected ? rejected_
                                                                 : waiting_);
    if (record_ == nullptr) return;
    if (state == RowState::kRejected) entry.number = record_->AddReason(earlier->ReasonOf(entry));
    record_->Put(index, entry);
  }

  void ShowInDryRun(const FileRow& row, const absl::StatusOr<CheckedRow>& checked,
                    const RowEntry& entry, const ImportRecord* earlier) {
    if (checked.ok() && request_.shows_calls) {
      progress_.End();
      std::cout << Show(checked->call) << "\n";
    }
    if (checked.ok() && entry.state() != RowState::kRejected) return;
    Say(absl::StrCat(request_.file.path, ":", row.line, ": ",
                     checked.ok() ? earlier->ReasonOf(entry) : checked.status().message()));
  }

  void ForEachRow(const char* step, const std::function<void(uint64_t, const FileRow&)>& take) {
    progress_.Begin(step);
    file_.Rewind();
    FileRow row;
    for (uint64_t index = 0; file_.Next(row); ++index) {
      if (index % 1024 == 0) {
        if (std::exchange(has_said_, false)) progress_.Begin(step);
        progress_.Set(CountOfRows(index), index, head_.rows);
      }
      take(index, row);
    }
  }

  // Throws if the record does not tell which rows the cluster has.
  void CompareWith(const ImportHead& earlier, EarlierRows& rows) {
    const std::string begun = DescribeImport(earlier), again = AdviceToBeginAgain(earlier);
    if (rows.IsOneMissing()) {
      Throw(Failed(absl::StrCat(
          "the file or the flags have changed since ", begun, ": the next row that it has sent",
          rows.last_line() == 0 ? "" : absl::StrCat(" after line ", rows.last_line()),
          " is changed, moved or gone. Undo that, or put the new rows into a file of their own; ",
          again)));
    }
    const bool has_sent = imported_before_ > 0 || !open_.empty();
    if (earlier.history != head_.history && has_sent && !request_.trusts_record) {
      Throw(Failed(absl::StrCat(
          earlier.cluster != head_.cluster
              ? begun + " went to another cluster"
              : "the cluster has lost or restored actors since " + begun,
          ", so it is not known whether this one has its ", CountOfRows(imported_before_),
          ". If it has, as from a later backup, add --trust-record; ", again)));
    }
    for (RowToSend& row : open_) {
      if (earlier.history != head_.history) row.entry.until = 0;
      if (earlier.credentials == head_.credentials || earlier.Until(row.entry) <= absl::Now())
        continue;
      Throw(Failed(begun + " has left rows open, whose outcomes only its own token and certificate "
                           "can learn: use these, or wait for five minutes and decide yourself"));
    }
    const auto fixed = ImportRecord::Open(RecordOf(RejectedPath()), ImportRecord::Access::kLook);
    const bool is_fixed = fixed != nullptr && fixed->head.begun_micros >= earlier.begun_micros;
    is_done_ = earlier.is_finished != 0 && earlier.digest == head_.digest && waiting_ == 0 &&
               earlier.history == head_.history &&
               (rejected_ == 0 || is_fixed || WhenRejectedWritten() != 0);
    if (waiting_ == 0 || !is_fixed) return;
    Throw(Failed(absl::StrCat("the rejected rows of this file have been imported from ",
                              RejectedPath(),
                              ", so fixing them here too would double them: put "
                              "any new rows into a file of their own")));
  }

  // A fixed file is often saved under a new name. The newest import with its rows counts.
  void RefuseCopy() const {
    const std::string suffix = Target() + ".import";
    std::string original;
    ImportHead newest;
    std::error_code unreadable;
    for (const auto& other : std::filesystem::directory_iterator(InDirectory("."), unreadable)) {
      const std::string name = other.path().filename();
      if (!name.ends_with(suffix)) continue;
      // The record of another file may be damaged, or belong to another user.
      kj::runCatchingExceptions([&] {
        const auto record = ImportRecord::Open(other.path(), ImportRecord::Access::kLook);
        if (record == nullptr || record->head.begun_micros < newest.begun_micros ||
            !HasFirstRowsOf(*record))
          return;
        newest = record->head;
        original = name.substr(0, name.size() - suffix.size());
      });
    }
    if (original.empty() || newest.name() == request_.again) return;
    Throw(Failed(absl::StrCat(
        "this file begins with rows that ", DescribeImport(newest), " has sent from ", original,
        ". If it is that file, fixed, rename it to ", original, "; ", AdviceToBeginAgain(newest))));
  }

  bool HasFirstRowsOf(ImportRecord& other) const {
    size_t compared = 0, equal = 0;
    for (uint64_t i = 0; i < other.head.rows && compared < kFirstRowsOfOther; ++i) {
      const RowEntry entry = other.At(i);
      if (!MayHaveChangedActor(entry)) continue;
      ++compared;
      equal += first_rows_.count(entry.fingerprint);
    }
    return other.head.cluster == head_.cluster && 2 * equal > compared;
  }

  // ---- Sending

  void Send() {
    if (Restoration::Of(*map_).held()) Throw(Failed(kClusterIsHeld));
    record_->head = head_;
    RowSender sender(connection_, json_, *schema_, *record_, request_.sending);
    record_->Commit();
    RemoveRejected();

    auto interrupted =
        connection_.machine->OnSignal({SIGINT, SIGTERM, SIGHUP})
            .then([this, &sender](int) {
              Say("waiting for the open calls; a second signal ends the command at once");
              sender.Stop("interrupted by a signal");
            })
            .eagerlyEvaluate(nullptr);
    sender.on_answer = [this](RowState state) {
      --waiting_;
      ++(state == RowState::kImported ? imported_ : rejected_);
      ShowProgress("");
    };
    sender.on_trouble = [this](const std::string& why) { ShowProgress("; " + Printable(why)); };
    progress_.Begin("importing");
    sender.Resume(std::move(open_));
    for (RowToSend& row : sender.TakeUnknown()) Decide(std::move(row));
    record_->Sync();
    if (unknown_.empty()) {
      SendWaitingRows(sender);
      unknown_ = sender.TakeUnknown();
    }
    const SharedMap& map = ClientAccess(connection_.client).map();
    if (map == nullptr || HistoryOfType(schema_->id(), *map) != head_.history)
      stopped_ = "the cluster has lost or restored actors during the import";
    if (stopped_.empty() && waiting_ > 0) stopped_ = sender.stopped();
    progress_.End();
  }

  void ShowProgress(const std::string& trouble) {
    const uint64_t done = head_.rows - waiting_;
    progress_.Set(
        absl::StrCat(done, " of ", head_.rows, " rows, ", rejected_, " rejected", trouble), done,
        head_.rows);
  }

  // Applies --resend and --assume-ran to a row whose outcome cannot be learnt.
  void Decide(RowToSend row) {
    const int resend = request_.resend.WeightOf(row.line);
    const int has_run = request_.assume_ran.WeightOf(row.line);
    // While its time lasts, its call may still run, and a later attempt may get the answer.
    if (resend == has_run || head_.Until(row.entry) > absl::Now())
      return unknown_.push_back(std::move(row));
    row.entry.Become(resend > has_run ? RowState::kWaiting : RowState::kImported);
    record_->Put(row.index, row.entry);
    if (resend > has_run) return;
    --waiting_;
    ++imported_before_;
  }

  void SendWaitingRows(RowSender& sender) {
    file_.Rewind();
    FileRow row;
    uint64_t next = 0;
    sender.Send([&]() -> std::optional<RowToSend> {
      while (next < head_.rows && file_.Next(row)) {
        const RowEntry entry = record_->At(next++);
        if (entry.state() == RowState::kWaiting)
          return RowToSend{next - 1, row.line, entry, calls_.Convert(row).value()};
      }
      return std::nullopt;
    });
  }

  // ---- The end

  void WriteRejected() {
    if (rejected_ == 0) return;
    const std::string path = RejectedPath(), draft = path + ".new";
    std::ofstream out(draft, std::ios::binary);
    std::error_code error;
    // The rows may be as secret as the file that they come from.
    std::filesystem::permissions(draft,
                                 std::filesystem::status(request_.file.path, error).permissions() |
                                     std::filesystem::perms::owner_write,
                                 error);
    out << file_.HeadOfRejected();
    uint64_t shown = 0;
    ForEachRow("collecting rejected rows", [&](uint64_t index, const FileRow& row) {
      const RowEntry entry = record_->At(index);
      if (entry.state() == RowState::kImported) return;
      const std::string reason = entry.state() == RowState::kBad
                                     ? std::string(CheckRow(row).status().message())
                                     : record_->ReasonOf(entry);
      out << file_.Rejected(row, reason);
      if (++shown <= kShownRejectionsMax)
        Say(absl::StrCat(request_.file.path, ":", row.line, ": ", reason));
    });
    progress_.End();
    out.close();
    if (!out || ::rename(draft.c_str(), path.c_str()) != 0) {
      Throw(Failed(absl::StrCat("cannot write the rejected rows to ", path, ": ",
                                std::strerror(errno), ". All other rows are imported")));
    }
  }

  int ReportUnknown() {
    std::ranges::sort(unknown_, {}, &RowToSend::line);
    absl::Time last = absl::InfinitePast();
    for (const RowToSend& row : unknown_) {
      Say(absl::StrCat(request_.file.path, ":", row.line, ": may have run: ", Show(row.call)));
      last = std::max(last, head_.Until(row.entry));
    }
    if (!stopped_.empty()) PrintError(stopped_);
    PrintError(absl::StrCat(
        "it is not known whether ", CountOfRows(unknown_.size()), " ran: ", RangesOfLines(unknown_),
        last <= absl::Now()
            ? ""
            : absl::FormatTime(
                  "\nUntil %H:%M:%S, the same command asks the cluster again. After that:", last,
                  absl::LocalTimeZone()),
        "\nLook at these actors, and run the command again with --resend LINES for the rows that "
        "they lack,\nand --assume-ran LINES for the others. If a second call does no harm, add "
        "--resend all."));
    if (request_.cluster.json) PrintJson();
    return kExitWithUnknownRows;
  }

  void PrintJson() const {
    std::vector<uint64_t> lines;
    lines.reserve(unknown_.size());
    for (const RowToSend& row : unknown_) lines.push_back(row.line);
    const bool has_file = rejected_ > 0 && !request_.is_dry && unknown_.empty();
    std::cout << Json::Object(
                     {{"rows", head_.rows},
                      {"imported", imported_},
                      {"importedBefore", imported_before_},
                      {"left", waiting_},
                      {"rejected", rejected_},
                      {"rejectedFile", has_file ? std::optional(RejectedPath()) : std::nullopt},
                      {"unknownLines", lines}})
                     .text()
              << "\n";
  }

  int Report() const {
    const int code = rejected_ > 0 ? kExitWithRejectedRows : 0;
    if (request_.cluster.json) {
      PrintJson();
      return code;
    }
    std::string text = request_.is_dry ? "would import " + CountOfRows(waiting_)
                       : is_done_      ? "nothing to do"
                                       : "imported " + CountOfRows(imported_);
    if (imported_before_ > 0)
      absl::StrAppend(&text, "; ", CountOfRows(imported_before_), " had been imported before");
    if (rejected_ > 0) absl::StrAppend(&text, "; ", CountOfRows(rejected_), " rejected");
    if (rejected_ > 0 && !request_.is_dry) absl::StrAppend(&text, ", to fix in ", RejectedPath());
    std::cout << Printable(text) << "\n";
    return code;
  }

  const ImportRequest& request_;
  Connection connection_;
  const SharedMap map_;  // As at the start.
  JsonCalls json_;
  const JsonCalls::SharedSchema schema_;
  const TypeSchema::Method& method_;
  RowCalls calls_;
  RowFile file_;
  Progress progress_{Progress::Style::kBar};
  bool has_said_ = false;  // A message has erased the bar.

  std::unique_ptr<ImportRecord> record_;   // Null in a dry run.
  std::unique_ptr<ImportRecord> earlier_;  // Null in the first run.
  ImportHead head_;
  absl::flat_hash_set<uint64_t> first_rows_;  // Their fingerprints.
  bool is_done_ = false;                      // An earlier run has done all.
  uint64_t imported_before_ = 0, imported_ = 0, rejected_ = 0, waiting_ = 0;
  std::vector<RowToSend> open_, unknown_;  // They count as waiting.
  std::string stopped_;                    // Why, or empty.
};

int RunImportCommand(const std::vector<std::string>& arguments) {
  ImportRequest request;
  if (absl::Status read = ReadImportRequest(arguments, request); !read.ok())
    return RefuseArguments(read);
  return ImportRun(request).Run();
}

}  // namespace

void AddImportCommands(ModuleCommands& modules) {
  modules.help_entries["import"] = kImportHelp;
  modules.completion += kImportCompletion;
  modules.commands.push_back({"import", RunImportCommand});
}

}  // namespace troupe
