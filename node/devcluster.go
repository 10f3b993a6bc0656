package node

import (
	"context"
	"io"
	"os"

	"go.uber.org/zap"

	"waggle/node/internal/devcluster"
)

// DevConfig describes a dev cluster.
type DevConfig struct {
	Brokers int
	// Dir holds the data of PostgreSQL, the brokers' logs and cluster.json.
	Dir string
	// Port is that of the first broker; the others follow. 0 lets the kernel choose all of them.
	Port    int
	Respawn bool
	// Schema is the PostgreSQL schema of the brokers. The default is "waggle".
	Schema string
	// Admin gives each broker an admin listener and has PostgreSQL count statements, where its packages allow that.
	Admin bool
	// Kafka gives each broker a Kafka listener, from port 9092 upwards. If Port is 0, the kernel chooses these too.
	Kafka bool
	// SQS gives each broker an SQS listener, from port 9324 upwards. If Port is 0, the kernel chooses these too.
	SQS bool
	// Connectors is the path of the brokers' connectors file, or empty.
	Connectors string
	// ConnectorReload checks that file, and says when the brokers are to read it again.
	ConnectorReload ConnectorReload
	// ObjectStore is the brokers' --object-store, or empty.
	ObjectStore string
	// Program is the waggle executable; Environ is what the brokers inherit.
	Program string
	Environ []string
	// Say gets one line for each thing that a person at the terminal wants to know.
	Say    io.Writer
	Logger *zap.Logger
	// Hurry, once closed, has a stop kill brokers and not wait for PostgreSQL to tidy up. May be nil.
	Hurry <-chan struct{}
	// Restart shuts PostgreSQL down and starts it again at each signal, while the brokers go on. May be nil.
	Restart <-chan os.Signal
	// Traffic, if set, runs against the brokers until its context ends.
	Traffic func(ctx context.Context, urls []string) error
}

// Dev is a private PostgreSQL and some brokers as processes of their own.
type Dev devcluster.Cluster

// RunDev starts the cluster, says when it is ready, and stops brokers first and PostgreSQL last when the context ends.
// A broker that dies is left dead, unless Respawn is set; without PostgreSQL everything ends.
func RunDev(ctx context.Context, config DevConfig) error {
	return devcluster.Run(ctx, devcluster.Config{
		Brokers: config.Brokers, Dir: config.Dir, Port: config.Port, Respawn: config.Respawn, Schema: config.Schema,
		Admin: config.Admin, Kafka: config.Kafka, SQS: config.SQS, Connectors: config.Connectors,
		Program: config.Program, Environ: config.Environ, Say: config.Say, Logger: config.Logger,
		Hurry: config.Hurry, Restart: config.Restart, Traffic: config.Traffic, ObjectStore: config.ObjectStore,
		Reload: config.ConnectorReload.Requests, LoadConnectors: config.ConnectorReload.Load,
		DatabaseError: func(cause error) error { return &DatabaseError{Cause: cause} },
		AddressError: func(flag, address string, cause error) error {
			return &AddressError{Flag: flag, Address: address, Cause: cause}
		},
	})
}
