// PouchDB, changed to sync each commit as Waggle does. It has no option for that: it passes LevelDB
// no `sync`, and IndexedDB no `durability`, which Chromium takes as "relaxed".

import PouchDB from "pouchdb";

if (globalThis.IDBDatabase) {
  const { transaction } = IDBDatabase.prototype;
  IDBDatabase.prototype.transaction = function (stores, mode, options = { durability: "strict" }) {
    return transaction.call(this, stores, mode, options);
  };
} else {
  // All of PouchDB's writes reach LevelDB as batches.
  const { prototype } = (await import("leveldown")).default;
  const batch = prototype._batch;
  prototype._batch = function (operations, options, callback) {
    return batch.call(this, operations, { ...options, sync: true }, callback);
  };
}

export default PouchDB;
