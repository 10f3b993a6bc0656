// Package sqstest runs SQS listeners inside the test process, on a real database.
//
//	cluster := sqstest.New(t, 2)
//	client := cluster.Brokers[0].Client
//
// There is no mesh, HTTP API or leader. Delayed messages fire only while a test runs Broker.Timers.Run.
package sqstest

import (
	"net"
	"net/http"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/stretchr/testify/require"

	"waggle/api/sqs"
	"waggle/feature/timer"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/porttest"
)

const (
	// Region is that of the listeners and clients.
	Region    = "us-east-1"
	maxTimers = 1_000_000
)

// Cluster is some brokers on one database. It closes when its test ends.
type Cluster struct {
	// URL is the address of the database.
	URL string
	// Brokers are in the order of their start.
	Brokers []*Broker
}

// Broker is one data plane and its listener.
type Broker struct {
	*featuretest.Plane
	// Timers stores its delayed messages.
	Timers *timer.Service
	// Server is the listener.
	Server *sqs.Server
	// Endpoint is the listener's URL.
	Endpoint string
	// Client is NewClient for that URL.
	Client *sdk.Client
}

// New starts n brokers on a new database. Each function in change may edit the configuration of each broker.
func New(t testing.TB, n int, change ...func(*sqs.Config)) *Cluster {
	t.Helper()
	planes := []*featuretest.Plane{featuretest.New(t)}
	for len(planes) < n {
		planes = append(planes, featuretest.Open(t, planes[0].URL, nil))
	}
	return On(t, planes, change...)
}

// On starts a listener on each data plane.
func On(t testing.TB, planes []*featuretest.Plane, change ...func(*sqs.Config)) *Cluster {
	t.Helper()
	cluster := &Cluster{URL: planes[0].URL}
	for _, plane := range planes {
		config := sqs.Config{Env: plane.Env, Region: Region}
		for _, edit := range change {
			edit(&config)
		}
		if config.Timers == nil {
			config.Timers = timer.New(config.Env, maxTimers)
		}

		listener, err := net.Listen("tcp", porttest.Address(t))
		require.NoError(t, err)
		server := sqs.Start(config, listener)
		t.Cleanup(server.Close)

		broker := &Broker{Plane: plane, Timers: config.Timers, Server: server}
		broker.Endpoint = "http://" + listener.Addr().String()
		broker.Client = NewClient(t, broker.Endpoint)
		cluster.Brokers = append(cluster.Brokers, broker)
	}
	return cluster
}

// NewClient returns an SDK client with dummy credentials that does not retry. It reads no environment variable or
// file, and connects only to the endpoint.
func NewClient(t testing.TB, endpoint string, change ...func(*sdk.Options)) *sdk.Client {
	transport := &http.Transport{MaxIdleConnsPerHost: 256}
	t.Cleanup(transport.CloseIdleConnections)

	return sdk.New(sdk.Options{
		Region:       Region,
		BaseEndpoint: aws.String(endpoint),
		Credentials:  credentials.NewStaticCredentialsProvider("test", "test", ""),
		Retryer:      aws.NopRetryer{},
		HTTPClient:   &http.Client{Transport: transport},
	}, change...)
}
