// Lets `troupe restore` count the overdue reminders of a backup.
#include <algorithm>

#include "module_commands.h"
#include "troupe/reminders/table/reminder_table.h"

namespace troupe {

void AddRemindersCommands(ModuleCommands& modules) {
  modules.work_readers[Reminders::kTable].count = [](Rows rows, absl::Time now, WaitingWork& out) {
    const HeadRow<ReminderTable> row(rows);
    const ReminderTable::Snapshot list = row.Get().snapshot();
    if (list == nullptr) return;
    out.overdue_reminders += static_cast<uint64_t>(
        std::ranges::count_if(*list, [now](const Reminder& one) { return one.due <= now; }));
  };
}

}  // namespace troupe
