#pragma once

// The functions of libpq, loaded on first use.

#include <libpq-fe.h>

#include "runtime/io/shared_library.h"

namespace waggle::cluster {

struct Libpq {
  SharedLibrary library{"libpq.so.5"};
  WAGGLE_LIBRARY_FUNCTION(PQbackendPID);
  WAGGLE_LIBRARY_FUNCTION(PQclear);
  WAGGLE_LIBRARY_FUNCTION(PQconnectStartParams);
  WAGGLE_LIBRARY_FUNCTION(PQconnectdbParams);
  WAGGLE_LIBRARY_FUNCTION(PQconninfo);
  WAGGLE_LIBRARY_FUNCTION(PQconninfoFree);
  WAGGLE_LIBRARY_FUNCTION(PQconninfoParse);
  WAGGLE_LIBRARY_FUNCTION(PQconsumeInput);
  WAGGLE_LIBRARY_FUNCTION(PQenterPipelineMode);
  WAGGLE_LIBRARY_FUNCTION(PQerrorMessage);
  WAGGLE_LIBRARY_FUNCTION(PQexitPipelineMode);
  WAGGLE_LIBRARY_FUNCTION(PQfinish);
  WAGGLE_LIBRARY_FUNCTION(PQflush);
  WAGGLE_LIBRARY_FUNCTION(PQfnumber);
  WAGGLE_LIBRARY_FUNCTION(PQfreemem);
  WAGGLE_LIBRARY_FUNCTION(PQgetResult);
  WAGGLE_LIBRARY_FUNCTION(PQgetlength);
  WAGGLE_LIBRARY_FUNCTION(PQgetvalue);
  WAGGLE_LIBRARY_FUNCTION(PQhost);
  WAGGLE_LIBRARY_FUNCTION(PQhostaddr);
  WAGGLE_LIBRARY_FUNCTION(PQisBusy);
  WAGGLE_LIBRARY_FUNCTION(PQnfields);
  WAGGLE_LIBRARY_FUNCTION(PQnotifies);
  WAGGLE_LIBRARY_FUNCTION(PQntuples);
  WAGGLE_LIBRARY_FUNCTION(PQpipelineStatus);
  WAGGLE_LIBRARY_FUNCTION(PQpipelineSync);
  WAGGLE_LIBRARY_FUNCTION(PQport);
  WAGGLE_LIBRARY_FUNCTION(PQresultErrorField);
  WAGGLE_LIBRARY_FUNCTION(PQresultErrorMessage);
  WAGGLE_LIBRARY_FUNCTION(PQresultStatus);
  WAGGLE_LIBRARY_FUNCTION(PQsendPrepare);
  WAGGLE_LIBRARY_FUNCTION(PQsendQuery);
  WAGGLE_LIBRARY_FUNCTION(PQsendQueryPrepared);
  WAGGLE_LIBRARY_FUNCTION(PQsetNoticeReceiver);
  WAGGLE_LIBRARY_FUNCTION(PQsetnonblocking);
  WAGGLE_LIBRARY_FUNCTION(PQsocket);
  WAGGLE_LIBRARY_FUNCTION(PQstatus);
  WAGGLE_LIBRARY_FUNCTION(PQtransactionStatus);
};

// Check `library.status()` before the first call.
[[nodiscard]] inline const Libpq& pq() {
  static const Libpq kLoaded;
  return kLoaded;
}

}  // namespace waggle::cluster
