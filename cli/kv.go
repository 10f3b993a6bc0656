package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"waggle/api/frontend/exists"
	"waggle/cli/internal/show"
	"waggle/client"
	"waggle/internal/lib/readable"
)

type kvCmd struct {
	Get    kvGetCmd    `cmd:"" help:"Print the value of a key."`
	Put    kvPutCmd    `cmd:"" help:"Set a key."`
	Incr   kvIncrCmd   `cmd:"" help:"Add to a number and print the result."`
	Delete kvDeleteCmd `cmd:"" help:"Delete a key."`
	List   kvListCmd   `cmd:"" help:"List the namespaces, or the keys of one."`
	Switch kvSwitchCmd `cmd:"" help:"Switch the store on or off across the cluster."`
}

type kvKey struct {
	Remote
	Namespace string `arg:"" help:"Namespace."`
	Key       string `arg:"" help:"Key."`
}

var kvReasons = map[string]string{
	"": "does not exist", "absent": "does not exist", "exists": "already exists", "version": "has another version",
	"limit": "would leave the range of --min and --max", "type": "does not hold a number",
}

// run fails unless the key is found or the write is applied.
func (c *kvKey) run(ctx context.Context, s *Session, op client.KVOp, ttl *time.Duration) error {
	if ttl != nil {
		if op = op.WithTTL(*ttl); *ttl <= 0 {
			return usageError("--ttl must be positive; omit it for a key that does not expire")
		}
	}
	return request(&c.Remote, s, func(cl *client.Client) (client.KVResult, error) {
		results, err := cl.KV(ctx, op)
		if err != nil {
			return client.KVResult{}, err
		}
		if r := results[0]; !r.Found && !r.Applied {
			err = fmt.Errorf("key %q in namespace %s %s", c.Key, c.Namespace, kvReasons[r.Reason])
		}
		return results[0], err
	}, func(w io.Writer, r client.KVResult) {
		switch op.Op {
		case "put":
			printf(w, "stored %s, version %d\n", r.Key, r.Version)
		case "delete":
			printf(w, "deleted %s\n", r.Key)
		default:
			_ = writeJSON(w, r.Value, "") // print reports write errors
		}
	})
}

type kvGetCmd struct {
	Target kvKey `embed:""`
}

// Run implements the command.
func (c *kvGetCmd) Run(ctx context.Context, s *Session) error {
	return c.Target.run(ctx, s, client.KVGet(c.Target.Namespace, c.Target.Key), nil)
}

type kvPutCmd struct {
	Target   kvKey          `embed:""`
	Value    string         `arg:"" help:"JSON value."`
	TTL      *time.Duration `env:"-" help:"Time after which the key expires. Default: never."`
	Expect   *int64         `env:"-" xor:"condition" help:"Write only if the key has this version."`
	IfAbsent bool           `env:"-" xor:"condition" help:"Write only if the key does not exist."`
}

// Run implements the command.
func (c *kvPutCmd) Run(ctx context.Context, s *Session) error {
	if err := checkJSONArgument("the value", c.Value); err != nil {
		return err
	}
	op := client.KVPut(c.Target.Namespace, c.Target.Key, json.RawMessage(c.Value))
	if op.Expect = c.Expect; c.IfAbsent {
		op = op.IfAbsent()
	}
	return c.Target.run(ctx, s, op, c.TTL)
}

type kvIncrCmd struct {
	Target kvKey          `embed:""`
	By     json.Number    `env:"-" default:"1" help:"Number to add. Write a negative one as --by=-1."`
	Min    json.Number    `env:"-" help:"Fail if the result would be lower."`
	Max    json.Number    `env:"-" help:"Fail if the result would be higher."`
	TTL    *time.Duration `env:"-" help:"Time after which a new key expires. Default: never."`
}

// Run implements the command.
func (c *kvIncrCmd) Run(ctx context.Context, s *Session) error {
	op := client.KVIncr(c.Target.Namespace, c.Target.Key, 0)
	op.Delta, op.Min, op.Max = c.By, c.Min, c.Max
	if _, err := json.Marshal(op); err != nil {
		return usageError("--by, --min and --max must be numbers such as 2 or 0.5")
	}
	return c.Target.run(ctx, s, op, c.TTL)
}

type kvDeleteCmd struct {
	Target kvKey  `embed:""`
	Expect *int64 `env:"-" help:"Delete only if the key has this version."`
}

// Run implements the command.
func (c *kvDeleteCmd) Run(ctx context.Context, s *Session) error {
	op := client.KVDelete(c.Target.Namespace, c.Target.Key)
	op.Expect = c.Expect
	return c.Target.run(ctx, s, op, nil)
}

type kvListCmd struct {
	Remote
	Namespace string `arg:"" optional:"" help:"Namespace."`
	Prefix    string `env:"-" help:"List only keys with this prefix."`
	After     string `env:"-" help:"Start after this key."`
	Limit     int    `env:"-" default:"100" help:"Maximum number of keys, up to 1000."`
}

// Run implements the command.
func (c *kvListCmd) Run(ctx context.Context, s *Session) error {
	if c.Namespace == "" {
		read := func(cl *client.Client) ([]client.KVNamespace, error) { return cl.Admin().KVNamespaces(ctx) }
		return request(&c.Remote, s, read, writeNamespaces)
	}
	return request(&c.Remote, s, func(cl *client.Client) (client.Page[client.KVEntry], error) {
		page, err := cl.KVList(ctx, c.Namespace, client.KVRange{Prefix: c.Prefix, After: c.After, Limit: c.Limit})
		if err == nil && len(page.Rows) == 0 {
			noteMissing(s, exists.Namespace(ctx, cl, c.Namespace))
		}
		return page, err
	}, func(w io.Writer, page client.Page[client.KVEntry]) {
		pageTable(w, page, []string{"KEY", "VERSION", "EXPIRES", "VALUE (FIRST 60 CHARACTERS)"}, func(e client.KVEntry) []string {
			value := readable.JSON(string(e.Value))
			return []string{e.Key, number(e.Version), show.Time(e.ExpiresAt), fmt.Sprintf("%.60s", value)}
		})
	})
}

func writeNamespaces(w io.Writer, namespaces []client.KVNamespace) {
	rows := [][]string{{"NAMESPACE", "KEYS"}}
	for _, n := range namespaces {
		rows = append(rows, []string{n.Namespace, number(n.Keys)})
	}
	table(w, rows)
}

type kvSwitchCmd struct {
	Remote
	State string `arg:"" enum:"on,off" help:"on or off."`
}

// Run implements the command.
func (c *kvSwitchCmd) Run(ctx context.Context, s *Session) error {
	return c.switchFeature(ctx, s, client.FeatureKV, "the key-value store", c.State)
}
