package task

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
)

// spreadPartitions is the number of partitions for jobs without a key, as in a client.Stream.
const spreadPartitions = 16

// connection is what an app keeps for one client.
type connection struct {
	client *client.Client
	queues map[Priority]*queue
	// declarations holds a *declaration for this *App, and for each other one that has had a job in its flows.
	declarations sync.Map
}

func newConnection(c *client.Client, app string) *connection {
	conn := &connection{client: c, queues: map[Priority]*queue{}}
	for _, priority := range taskinfo.Priorities {
		q := &queue{stream: client.NewStreamWithCodec(c, taskinfo.Queue(app, priority), encodedJSON{})}
		q.turn.Store(rand.Uint32())
		conn.queues[Priority(priority)] = q
	}
	return conn
}

func (c *connection) declarationOf(app *App) *declaration {
	d, found := c.declarations.Load(app)
	if !found {
		d, _ = c.declarations.LoadOrStore(app, &declaration{app: app, client: c.client})
	}
	return d.(*declaration)
}

// queue sends the plain and delayed jobs of one priority.
type queue struct {
	stream *client.Stream[[]byte]
	// turn selects the partition of jobs without a key, and advances about once per request. The stream would select by
	// transaction ID, so that every request wrote to all partitions.
	turn atomic.Uint32
}

func (q *queue) submit(ctx context.Context, item client.Item, turn uint32) (*client.JobHandle, error) {
	defer q.turn.CompareAndSwap(turn, turn+1)

	if item.Key == "" {
		item.Partition = strconv.Itoa(int(turn % spreadPartitions))
	}
	return q.stream.Submit(ctx, taskinfo.Group, item.Payload, func(sent *client.Item) { *sent = item })
}

// clientFromEnvironment reads the variables of the command line.
func clientFromEnvironment() (*client.Client, error) {
	config := client.Config{Token: os.Getenv("WAGGLE_TOKEN"), Tenant: os.Getenv("WAGGLE_TENANT")}
	if urls := os.Getenv("WAGGLE_URL"); urls != "" {
		config.URLs = strings.Split(urls, ",")
	}

	if file := os.Getenv("WAGGLE_TOKEN_FILE"); file != "" && config.Token == "" {
		token, err := readToken(file)
		if err != nil {
			return nil, err
		}
		config.Token = token
		config.RefreshToken = func(context.Context) (string, error) { return readToken(file) }
	}

	c, err := client.New(config)
	if err != nil {
		return nil, fmt.Errorf("read WAGGLE_URL: %w", err)
	}
	return c, nil
}

func readToken(file string) (string, error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return "", fmt.Errorf("read WAGGLE_TOKEN_FILE: %w", err)
	}
	return strings.TrimSpace(string(content)), nil
}
