// Package admin serves queries about queues for operators, dashboards and monitoring. Results are computed on request by
// set-based statements that take no locks. They may be slightly stale, and the data plane never depends on them.
//
// Reader runs individual queries. LagCollector exports consumer group lag to Prometheus. It queries the database at most
// once every 30 s, regardless of the scrape rate, and limits the number of series.
package admin
