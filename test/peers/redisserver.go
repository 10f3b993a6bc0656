package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"
)

const redisProgram = "redis-server"

// redisServer is a private server that syncs each write to disk before it responds.
type redisServer struct {
	command *exec.Cmd
	client  *redis.Client
}

// startRedis returns when the server responds. Its data is in a new folder below the given one.
func startRedis(ctx context.Context, folder string) (*redisServer, error) {
	program, err := find(redisProgram)
	if err != nil {
		return nil, err
	}
	port, err := freePort()
	if err != nil {
		return nil, err
	}
	data := filepath.Join(folder, fmt.Sprintf("redis%d", port))
	if err := os.Mkdir(data, 0o755); err != nil {
		return nil, err
	}

	command := exec.Command(program, "--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--dir", data,
		"--appendonly", "yes", "--appendfsync", "always", "--save", "")
	if err := command.Start(); err != nil {
		return nil, err
	}

	settings := &redis.Options{Addr: fmt.Sprintf("127.0.0.1:%d", port), PoolSize: 128, ReadTimeout: 10 * time.Second}
	server := &redisServer{command: command, client: redis.NewClient(settings)}
	for range 100 {
		err = server.client.Ping(ctx).Err()
		if err == nil {
			return server, nil
		}
		sleep(ctx, 50*time.Millisecond)
	}

	server.stop()
	return nil, fmt.Errorf("wait for Redis: %w", err)
}

func (r *redisServer) stop() {
	_ = r.client.Close()
	_ = r.command.Process.Kill()
	_ = r.command.Wait()
}

func (r *redisServer) pids() []int { return []int{r.command.Process.Pid} }
