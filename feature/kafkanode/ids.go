package kafkanode

import (
	"context"
	"slices"

	"waggle/feature/kafkanode/store"
	"waggle/pg"
)

const (
	// IDLimit is above every assigned ID.
	IDLimit = 1 << 24
	// hashLimit is above every hash.
	hashLimit = 1 << 30
	// maxRecorded is the number of addresses beyond which the oldest unused ones are deleted.
	maxRecorded = 1024
)

// Node is an advertised address, which several brokers may share.
type Node struct {
	// Address is a host and a port.
	Address string
	// ID is the number that clients see.
	ID int32
	// Hash decides what the node leads and coordinates.
	Hash int32
}

// Hashed returns a node for each distinct address, with its hash as its ID. Equal hashes are made distinct.
func Hashed(addresses []string, hash func(address string) int32) []Node {
	var nodes []Node
	taken := map[int32]bool{}
	for _, address := range slices.Compact(slices.Sorted(slices.Values(addresses))) {
		id := takeFree(taken, hash(address), hashLimit)
		nodes = append(nodes, Node{Address: address, ID: id, Hash: id})
	}
	return nodes
}

// Assign returns all live nodes, as Hashed has listed them, with their recorded IDs. It writes only if one is new.
func Assign(ctx context.Context, db *pg.DB, nodes []Node) ([]Node, error) {
	entries, err := store.Read(ctx, db)
	if err != nil {
		return nil, err
	}

	if slices.ContainsFunc(nodes, func(n Node) bool { return find(entries, n) < 0 }) {
		entries, err = store.Update(ctx, db, func(current []store.Entry) []store.Entry {
			return trim(extend(current, nodes), nodes)
		})
		if err != nil {
			return nil, err
		}
	}

	assigned := slices.Clone(nodes)
	for i, node := range nodes {
		assigned[i].ID = entries[find(entries, node)].ID
	}
	return assigned, nil
}

// find returns the position of a node's entry, or -1.
func find(entries []store.Entry, node Node) int {
	return slices.IndexFunc(entries, func(e store.Entry) bool { return e.Address == node.Address })
}

// extend appends an entry for each node that has none.
func extend(entries []store.Entry, nodes []Node) []store.Entry {
	taken := map[int32]bool{}
	for _, entry := range entries {
		taken[entry.ID] = true
	}

	for _, node := range nodes {
		if find(entries, node) < 0 {
			entries = append(entries, store.Entry{Address: node.Address, ID: takeFree(taken, node.Hash, IDLimit)})
		}
	}
	return entries
}

// trim deletes the oldest entries beyond maxRecorded, except those of live nodes.
func trim(entries []store.Entry, live []Node) []store.Entry {
	var kept []store.Entry
	excess := len(entries) - maxRecorded
	for _, entry := range entries {
		if excess > 0 && !slices.ContainsFunc(live, func(n Node) bool { return n.Address == entry.Address }) {
			excess--
			continue
		}
		kept = append(kept, entry)
	}
	return kept
}

// takeFree takes the first free number from preferred on, modulo limit.
func takeFree(taken map[int32]bool, preferred, limit int32) int32 {
	number := preferred % limit
	for taken[number] {
		number = (number + 1) % limit
	}
	taken[number] = true
	return number
}
