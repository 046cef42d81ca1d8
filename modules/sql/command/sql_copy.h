// SqlCopy: what the CopyTargets in SQLite and in PostgreSQL have in common.
//
// Each step is one transaction, which compares and sets troupe_point. The table troupe_columns
// lists the tables and columns that troupe has made, so those of users are left alone.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "copy_target.h"

namespace troupe {

class SqlCopy : public CopyTarget {
 public:
  Place ReadPlace() override;
  bool Write(const CopyStep& step) final;

 protected:
  // A table as the database names it.
  struct Table {
    struct Column {
      std::string name;
      std::string type;
      friend bool operator==(const Column&, const Column&) = default;
    };
    // Joins the texts that `form` gives for some columns. In it, $0 is a quoted name and $1 a type.
    static std::string List(std::span<const Column> columns, const char* form = "$0",
                            const char* separator = ", ");
    std::span<const Column> keys() const { return std::span(columns).first(source->first_field); }
    std::span<const Column> fields() const {
      return std::span(columns).subspan(source->first_field);
    }
    // The clause by which an insert replaces the row with the same key.
    std::string OnConflict() const;

    const MirrorTable* source = nullptr;
    std::string name = {};
    std::vector<Column> columns = {};
    // It was made in this step, and gets its key when it has all rows, which is faster.
    bool is_new = false;
  };

  // The parameters are $1, $2 and so on.
  virtual std::vector<SqlRow> Run(const std::string& sql, std::span<const SqlValue> parameters) = 0;
  virtual void Transact(const std::function<void()>& changes) = 0;  // Keeps other followers out.
  virtual bool HasTable(const std::string& name) = 0;
  virtual std::string TypeOfTimes() const = 0;
  virtual std::vector<Table> Describe(const std::vector<const MirrorTable*>& tables) const = 0;
  virtual void AddKey(const Table& table) = 0;
  virtual void WriteRows(const std::vector<Table>& tables, const CopyStep& step) = 0;

 private:
  void Reshape(std::vector<Table>& tables);
  void AlterColumns(const Table& table, std::vector<Table::Column> old);
};

}  // namespace troupe
