-- SPDX-License-Identifier: BSD-3-Clause
-- The request of the row http_routes, for wrk.
wrk.method = "POST"
wrk.body = '{"bidder":"ann","cents":12500}'
