// A node with flags, an object and a log of its own. docs/guide/providing.md explains it.
#include <syslog.h>

#include <fstream>
#include <mutex>

#include "alarm_actor.h"
#include "troupe/actors/main.h"

class FileMailer final : public Mailer {
 public:
  explicit FileMailer(const std::string& path) : file_(path, std::ios::app) {
    if (!file_) throw troupe::Error("cannot open " + path);
  }
  void Send(const std::string& text) override {
    const std::lock_guard lock(mutex_);
    if (!(file_ << text << std::endl)) throw troupe::Error("cannot send the mail");
  }

 private:
  std::mutex mutex_;
  std::ofstream file_;
};

void ToSyslog(const troupe::LogLine& line) {
  const int priority = line.level >= troupe::LogLevel::kWarning ? LOG_WARNING : LOG_INFO;
  syslog(priority, "%s", line.ToString().c_str());
}

int main(int argc, char** argv) {
  return troupe::Main(argc, argv)
      .ProvideFlags<Config>()
      .Provide<Mailer>(
          [](const Config& config) { return std::make_unique<FileMailer>(config.mailbox); })
      .LogTo(ToSyslog)
      .Host<AlarmActor>()
      .Run();
}
