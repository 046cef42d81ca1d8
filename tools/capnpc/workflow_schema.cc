#include "workflow_schema.h"

#include <map>
#include <set>
#include <vector>

#include "annotations.h"
#include "capnp/message.h"
#include "capnp/serialize.h"
#include "names.h"
#include "schema.h"
#include "troupe/actors/names/long_poll_ids.h"
#include "troupe/actors/names/renamed.h"

namespace troupe::capnpc {
namespace {

using Request = capnp::schema::CodeGeneratorRequest;
using NodeBuilder = capnp::schema::Node::Builder;

constexpr char kWorkflowsImport[] = "/troupe/workflows/workflows.capnp";
constexpr char kEndedRun[] = "endedRun";

// Returns what the compiler makes of workflows.capnp (CMakeLists.txt). A user's request lacks these
// declarations, because the user does not import that file.
kj::ArrayPtr<const capnp::word> WorkflowsRequest() {
  alignas(capnp::word) static constexpr unsigned char kBytes[] = {
#include "workflows_request.inc"
  };
  return {reinterpret_cast<const capnp::word*>(kBytes), sizeof kBytes / sizeof(capnp::word)};
}

// Lets a list in a message grow by one item, and returns that.
template <typename Item>
typename Item::Builder Grow(capnp::Orphanage orphanage, typename capnp::List<Item>::Reader old,
                            auto adopt) {
  auto grown = orphanage.newOrphan<capnp::List<Item>>(old.size() + 1);
  for (unsigned i = 0; i < old.size(); ++i) grown.get().setWithCaveats(i, old[i]);
  auto added = grown.get()[old.size()];
  adopt(kj::mv(grown));
  return added;
}

class Expansion {
 public:
  Expansion(Request::Reader request, Request::Reader library)
      : request_(request), library_(library), schema_(request, nullptr) {
    const uint64_t file = library.getRequestedFiles()[0].getId();
    for (auto node : library.getNodes()) {
      if (node.isInterface() && node.getScopeId() == file) has_workflows_ = node.getId();
    }
  }

  // Returns the numbers of the methods of `node` that get a method for their result. The Analysis
  // reports those that are left out.
  static std::vector<uint16_t> WorkflowsOf(Node node) {
    std::vector<uint16_t> found;
    if (!node.isInterface() || node.getIsGeneric()) return found;
    const auto methods = node.getInterface().getMethods();
    for (uint16_t i = 0; i < methods.size(); ++i) {
      if (Find(methods[i].getAnnotations(), annotation::kWorkflow).times > 0 &&
          methods[i].getResultStructType() != kStreamResult &&
          methods[i].getImplicitParameters().size() == 0)
        found.push_back(i);
    }
    return found;
  }

  void Write(Request::Builder out) {
    for (auto node : request_.getNodes()) Add(node);
    for (auto node : library_.getNodes()) Add(node);
    std::set<uint64_t> files;  // Those with workflows.
    for (auto node : request_.getNodes()) {
      const std::vector<uint16_t> workflows = WorkflowsOf(node);
      if (workflows.empty()) continue;
      files.insert(schema_.FileOf(node).getId());
      if (!Inherits(node)) Extend(node, has_workflows_);
      for (const uint16_t ordinal : workflows) AddResultInterface(node, ordinal);
    }

    out.setCapnpVersion(request_.getCapnpVersion());
    auto nodes = out.initNodes(static_cast<unsigned>(order_.size()));
    for (unsigned i = 0; i < nodes.size(); ++i) nodes.setWithCaveats(i, Get(order_[i]).asReader());
    const auto own = request_.getSourceInfo(), added = library_.getSourceInfo();
    auto infos = out.initSourceInfo(own.size() + added.size());
    for (unsigned i = 0; i < infos.size(); ++i)
      infos.setWithCaveats(i, i < own.size() ? own[i] : added[i - own.size()]);
    out.setRequestedFiles(request_.getRequestedFiles());
    for (auto file : out.getRequestedFiles()) {
      if (files.contains(file.getId())) Import(file);
    }
  }

 private:
  NodeBuilder Get(uint64_t id) { return nodes_.at(id).get(); }

  void Add(Node node) {
    if (nodes_.contains(node.getId())) return;
    nodes_.emplace(node.getId(), orphanage_.newOrphanCopy(node));
    order_.push_back(node.getId());
  }

  NodeBuilder AddNew(uint64_t id, const std::string& prefix, const std::string& name) {
    nodes_.emplace(id, orphanage_.newOrphan<capnp::schema::Node>());
    order_.push_back(id);
    NodeBuilder node = Get(id);
    node.setId(id);
    node.setDisplayName((prefix + name).c_str());
    node.setDisplayNamePrefixLength(static_cast<uint32_t>(prefix.size()));
    return node;
  }

  // Returns true if an ancestor of `node` is HasWorkflows, or will extend it.
  bool Inherits(Node node) const {
    for (auto parent : node.getInterface().getSuperclasses()) {
      if (parent.getId() == has_workflows_) return true;
      const Node ancestor = schema_.Get(parent.getId());
      if (!WorkflowsOf(ancestor).empty() || Inherits(ancestor)) return true;
    }
    return false;
  }

  void Extend(Node node, uint64_t parent) {
    auto interface = Get(node.getId()).getInterface();
    Grow<capnp::schema::Superclass>(orphanage_, interface.getSuperclasses(), [&](auto&& list) {
      interface.adoptSuperclasses(kj::mv(list));
    }).setId(parent);
  }

  void Import(Request::RequestedFile::Builder file) {
    const uint64_t id = library_.getRequestedFiles()[0].getId();
    for (auto import : file.getImports()) {
      if (import.getId() == id) return;
    }
    auto import = Grow<Request::RequestedFile::Import>(
        capnp::Orphanage::getForMessageContaining(file), file.getImports(),
        [&](auto&& list) { file.adoptImports(kj::mv(list)); });
    import.setId(id);
    import.setName(kWorkflowsImport);
  }

  void AddResultInterface(Node node, uint16_t ordinal) {
    const uint64_t id = LongPollInterfaceOf(node.getId(), ordinal);
    const uint64_t params_id = id + 1, again_params_id = id + 3;
    const auto workflow = node.getInterface().getMethods()[ordinal];
    const std::string method_name = workflow.getName().cStr();
    const Node file = schema_.FileOf(node);
    const std::string prefix = std::string(node.getDisplayName().cStr()) + ".";

    // It has the name of its actor in errors and permissions, and another one only in C++.
    std::string name = schema_.PathOf(node) + Pascal(method_name) + "Workflow";
    std::erase(name, '.');
    NodeBuilder added =
        AddNew(id, std::string(file.getDisplayName().cStr()) + ":", schema_.ShortName(node));
    added.setScopeId(file.getId());
    added.initAnnotations(1)[0].setId(annotation::kCxxName);
    added.getAnnotations()[0].initValue().setText(name.c_str());
    NodeBuilder scope = Get(file.getId());
    auto nested = Grow<capnp::schema::Node::NestedNode>(
        orphanage_, scope.getNestedNodes(),
        [&](auto&& list) { scope.adoptNestedNodes(kj::mv(list)); });
    nested.setId(id);
    nested.setName(name.c_str());
    Extend(node, id);

    const bool starts_again = CanStartAgain(node, workflow);
    auto methods = added.initInterface().initMethods(starts_again ? 2 : 1);
    auto method = methods[0];
    method.setName((method_name + "Result").c_str());
    method.setParamStructType(params_id);
    method.setResultStructType(workflow.getResultStructType());
    method.setResultBrand(workflow.getResultBrand());
    method.initAnnotations(1)[0].setId(annotation::kReadOnly);
    method.getAnnotations()[0].initValue().setVoid();
    RenameLike(workflow, "Result", method);

    auto params = AddNew(params_id, prefix, method_name + "Result$Params").initStruct();
    params.setPointerCount(1);
    params.setPreferredListEncoding(capnp::schema::ElementSize::INLINE_COMPOSITE);
    auto field = params.initFields(1)[0];
    field.setName("id");
    field.getOrdinal().setExplicit(0);
    field.initSlot().initType().setText();
    field.getSlot().initDefaultValue().setText("");

    auto start = Get(node.getId()).getInterface().getMethods()[ordinal];
    start.setResultStructType(kWorkflowStartStruct);
    start.initResultBrand();

    if (!starts_again) return;
    methods[1].setName((method_name + "Again").c_str());
    RenameLike(workflow, "Again", methods[1]);
    methods[1].setCodeOrder(1);
    methods[1].setParamStructType(again_params_id);
    methods[1].setResultStructType(kWorkflowStartStruct);
    WriteAgainParams(schema_.Get(workflow.getParamStructType()).getStruct(),
                     AddNew(again_params_id, prefix, method_name + "Again$Params").initStruct());
  }

  // The methods that are named after a workflow are renamed with it.
  void RenameLike(capnp::schema::Method::Reader workflow, const char* suffix,
                  capnp::schema::Method::Builder method) {
    std::string names;
    for (const std::string& name : FormerNames(workflow.getAnnotations()))
      names += (names.empty() ? "" : ",") + name + suffix;
    if (names.empty()) return;
    auto renamed = Grow<capnp::schema::Annotation>(
        orphanage_, method.getAnnotations(),
        [&](auto&& list) { method.adoptAnnotations(kj::mv(list)); });
    renamed.setId(kRenamedAnnotation);
    renamed.initValue().setText(names.c_str());
  }

  // Returns false if the workflow is malformed, or its author uses one of the two names.
  bool CanStartAgain(Node node, capnp::schema::Method::Reader workflow) const {
    const std::string again = std::string(workflow.getName().cStr()) + "Again";
    for (auto method : node.getInterface().getMethods()) {
      if (method.getName() == again.c_str()) return false;
    }
    const Node params = schema_.Get(workflow.getParamStructType());
    const auto fields = params.getStruct().getFields();
    if (params.getScopeId() != 0 || fields.size() == 0 || !fields[0].getSlot().getType().isText())
      return false;
    for (auto field : fields) {
      if (field.getName() == kEndedRun) return false;
    }
    return true;
  }

  // Inserts the run as the second field and the second pointer. So no field moves when the workflow
  // gets a further parameter, and a node can convert between the two structs without their schemas.
  static void WriteAgainParams(capnp::schema::Node::Struct::Reader plain,
                               capnp::schema::Node::Struct::Builder out) {
    out.setDataWordCount(plain.getDataWordCount());
    out.setPointerCount(plain.getPointerCount() + 1);
    out.setPreferredListEncoding(capnp::schema::ElementSize::INLINE_COMPOSITE);
    auto fields = out.initFields(plain.getFields().size() + 1);
    for (unsigned i = 0; i < fields.size(); ++i) {
      if (i != 1) fields.setWithCaveats(i, plain.getFields()[i == 0 ? 0 : i - 1]);
      fields[i].setCodeOrder(static_cast<uint16_t>(i));
      fields[i].getOrdinal().setExplicit(static_cast<uint16_t>(i));
      auto slot = fields[i].getSlot();
      if (i > 1 && IsPointer(slot.getType())) slot.setOffset(slot.getOffset() + 1);
    }
    fields[1].setName(kEndedRun);
    fields[1].getSlot().setOffset(1);
    fields[1].getSlot().initType().setText();
    fields[1].getSlot().initDefaultValue().setText("");
  }

  static bool IsPointer(capnp::schema::Type::Reader type) {
    return type.isText() || type.isData() || type.isList() || type.isStruct() ||
           type.isInterface() || type.isAnyPointer();
  }

  const Request::Reader request_, library_;
  const Schema schema_;
  uint64_t has_workflows_ = 0;
  capnp::MallocMessageBuilder scratch_;
  capnp::Orphanage orphanage_ = scratch_.getOrphanage();
  std::map<uint64_t, capnp::Orphan<capnp::schema::Node>> nodes_;
  std::vector<uint64_t> order_;
};

}  // namespace

bool AddWorkflowMethods(Request::Reader request, Request::Builder out) {
  bool any = false;
  for (auto node : request.getNodes()) any |= !Expansion::WorkflowsOf(node).empty();
  if (!any) return false;
  capnp::FlatArrayMessageReader library(WorkflowsRequest());
  Expansion(request, library.getRoot<Request>()).Write(out);
  return true;
}

}  // namespace troupe::capnpc
