package node

import (
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/prometheus/client_golang/prometheus"

	"waggle/internal/lib/secreturl"
	"waggle/pg"
	"waggle/pg/schema"
)

// passing tells whether a failure to use the database may end by itself.
func passing(err error) bool {
	var unfit *schema.UnfitError
	return errors.Is(err, schema.ErrStandby) || !errors.As(err, &unfit) && pg.MayPass(err)
}

// ExplainDatabase turns what the driver says into one line that says what to do.
func ExplainDatabase(err error) error {
	var unfit *schema.UnfitError
	var refused *pgconn.PgError
	var connect *pgconn.ConnectError
	switch {
	case errors.As(err, &unfit):
		return unfit
	case errors.As(err, new(*secreturl.MaskedError)): // its parts may hold a password
		return err
	case errors.As(err, &refused):
		switch refused.Code[:2] {
		case "28":
			return fmt.Errorf("database authentication failed: %s; check the user and password in --database-url", refused.Message)
		case "3D":
			return fmt.Errorf("%s; create it, or specify another database in --database-url", refused.Message)
		case "42":
			return fmt.Errorf("the database rejected a statement: %s; see the required privileges in the operations guide", refused.Message)
		}
		return fmt.Errorf("the database returned an error: %s", refused.Message)
	case errors.As(err, &connect):
		host := connect.Config.Host
		cause := strings.ReplaceAll(lastCause(connect).Error(), "\n", " ")
		return fmt.Errorf("the database at %s:%d cannot be reached: %s; start it, or check --database-url",
			host, connect.Config.Port, cause)
	default:
		return err
	}
}

// lastCause is the innermost of a chain of errors.
func lastCause(err error) error {
	for {
		switch e := err.(type) {
		case interface{ Unwrap() error }:
			if e.Unwrap() == nil {
				return err
			}
			err = e.Unwrap()
		case interface{ Unwrap() []error }:
			all := e.Unwrap()
			if len(all) == 0 {
				return err
			}
			err = all[len(all)-1]
		default:
			return err
		}
	}
}

// poolCollector exports how the connection pools are used.
type poolCollector struct {
	db      *pg.DB
	conns   *prometheus.Desc
	limit   *prometheus.Desc
	waits   *prometheus.Desc
	seconds *prometheus.Desc
	givenUp *prometheus.Desc
	// statements are those of the whole process, leader session included.
	statements *prometheus.Desc
}

func newPoolCollector(db *pg.DB) *poolCollector {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("waggle_pg_pool_"+name, help, append([]string{"pool"}, labels...), nil)
	}
	return &poolCollector{
		db:      db,
		conns:   desc("connections", "Connections by state.", "state"),
		limit:   desc("connections_limit", "Maximum number of connections in the pool."),
		waits:   desc("acquires_waited_total", "Connection acquisitions that had to wait."),
		seconds: desc("acquire_seconds_total", "Total time spent acquiring connections."),
		givenUp: desc("acquires_given_up_total", "Connection acquisitions canceled before a connection was available."),
		statements: prometheus.NewDesc("waggle_pg_statements_total",
			"SQL statements sent by this process, excluding transaction control and settings.", nil, nil),
	}
}

// Describe implements prometheus.Collector.
func (c *poolCollector) Describe(out chan<- *prometheus.Desc) {
	out <- c.conns
	out <- c.limit
	out <- c.waits
	out <- c.seconds
	out <- c.givenUp
	out <- c.statements
}

// Collect implements prometheus.Collector.
func (c *poolCollector) Collect(out chan<- prometheus.Metric) {
	out <- prometheus.MustNewConstMetric(c.statements, prometheus.CounterValue, float64(pg.Statements()))
	for name, s := range c.db.Stats() {
		gauge := func(d *prometheus.Desc, v float64, labels ...string) {
			out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, append([]string{name}, labels...)...)
		}
		gauge(c.conns, float64(s.AcquiredConns()), "used")
		gauge(c.conns, float64(s.IdleConns()), "idle")
		gauge(c.limit, float64(s.MaxConns()))
		out <- prometheus.MustNewConstMetric(c.waits, prometheus.CounterValue, float64(s.EmptyAcquireCount()), name)

		waited, gaveUp := c.db.LimitWaits(name)
		waited += s.AcquireDuration()
		gaveUp += s.CanceledAcquireCount()
		out <- prometheus.MustNewConstMetric(c.seconds, prometheus.CounterValue, waited.Seconds(), name)
		out <- prometheus.MustNewConstMetric(c.givenUp, prometheus.CounterValue, float64(gaveUp), name)
	}
}

func newBuildInfo(version string) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "waggle_build_info", Help: "Always 1, labeled with the build version.", ConstLabels: prometheus.Labels{"version": version},
	}, func() float64 { return 1 })
}
