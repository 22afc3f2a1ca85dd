#pragma once

// Notices that a coordinator's directory may have been replaced by an older copy.
//
// Such a copy is consistent, and a disk image even keeps inode numbers and times, so its content
// cannot tell. But files that were copied get new change times, and an image is restored only while
// its file system is not mounted. The stamp records both. If either differs, the store begins a new
// epoch, which keeps every cursor valid unless its revision was lost.

#include <string>

#include "base/ids.h"
#include "base/status.h"

namespace waggle {

// The defaults describe a store that has never had a stamp.
struct StoreOrigin {
  Epoch first_epoch = {};  // since the store was created, restored from a snapshot or rolled back
  bool remounted = false;  // also after a reboot or a power failure
  bool copied = false;     // also if a rollback of the file system could go unnoticed
  bool never_restored = false;  // `first_epoch` is the one that the store was created with
};

// Differs after each reboot.
[[nodiscard]] std::string boot_identity();
[[nodiscard]] StoreOrigin read_origin(const std::string& directory);
// Durable on return. Any new epoch must have been committed before.
[[nodiscard]] Status stamp_origin(const std::string& directory, Epoch first_epoch,
                                  bool never_restored = false);

}  // namespace waggle
