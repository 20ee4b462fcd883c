// SPDX-License-Identifier: BSD-3-Clause
#include "explain.hpp"

#include <map>

std::string explain_timeout(const std::string& language) {
  const std::map<std::string, std::string> texts{{"en", "not paid"}, {"de", "nicht bezahlt"}};
#ifdef IS_FIXED
  if (!texts.contains(language)) return texts.at("en");
#endif
  return texts.at(language);
}
