package store

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/api/kafka/group/state"
	"waggle/pg"
)

// Member is what leaders and administrators are told about a member.
type Member struct {
	// ID, InstanceID, ClientID and Host are as in state.Member.
	ID, InstanceID, ClientID, Host string
	// Metadata is that of one protocol. Neither it nor Assignment is nil.
	Metadata, Assignment []byte
}

// Members returns the members that are not pending, with their metadata for a protocol.
func Members(ctx context.Context, db *pg.DB, key Key, protocol string, withAssignments bool) ([]Member, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Member], sql("read_members"),
		key.Tenant, key.Name, protocol, withAssignments)
}

// Assignment returns what the leader of a generation has assigned to a member, unless the group has moved on.
func Assignment(ctx context.Context, db *pg.DB, key Key, member string, generation int32) ([]byte, bool, error) {
	found, err := pg.Read(ctx, db, pgx.RowTo[[]byte], sql("read_assignment"), key.Tenant, key.Name, member, generation)
	if len(found) == 0 {
		return nil, false, err
	}
	return found[0], true, nil
}

// Beat is one heartbeat.
type Beat struct {
	// Key and MemberID name the sender.
	Key      Key
	MemberID string
	// Restricted asks for the member's subscription.
	Restricted bool
}

// Renewal is the result of a Beat.
type Renewal struct {
	// Group has only its phase, generation, protocol type and the sender. It is nil if that is unknown or was locked.
	Group *state.Group
	// Due says that a deadline of the group may have passed.
	Due bool
}

// Heartbeat renews sessions in one statement, and returns a result for each.
func Heartbeat(ctx context.Context, db *pg.DB, beats []Beat) ([]Renewal, error) {
	var tenants []uuid.UUID
	var groups, members []string
	var restricted []bool
	for _, beat := range beats {
		tenants = append(tenants, beat.Key.Tenant)
		groups = append(groups, beat.Key.Name)
		members = append(members, beat.MemberID)
		restricted = append(restricted, beat.Restricted)
	}

	var renewals []Renewal
	scan := func(rows pgx.Rows) error {
		renewals = make([]Renewal, len(beats))
		for rows.Next() {
			var i int
			var due bool
			member := &state.Member{}
			group := &state.Group{Members: []*state.Member{member}}
			err := rows.Scan(&i, &group.Phase, &group.Generation, &due, &member.InstanceID, &member.Pending,
				&group.ProtocolType, &member.Subscription)
			if err != nil {
				return err
			}

			member.ID = members[i]
			renewals[i] = Renewal{Group: group, Due: due}
		}
		return rows.Err()
	}
	queue := func(batch *pgx.Batch) {
		batch.Queue(sql("heartbeat"), tenants, groups, members, restricted).Query(scan)
	}

	err := db.WriteIdempotent(ctx, queue)
	return renewals, err
}

// Polled is the result of Poll for one group.
type Polled struct {
	// Token is as in Snapshot.
	Token int64
	// Due says that a deadline may have passed, or that the group is gone.
	Due bool
}

// Poll looks for changes of groups in one statement, and returns a result for each.
func Poll(ctx context.Context, db *pg.DB, keys []Key) ([]Polled, error) {
	var tenants []uuid.UUID
	var names []string
	for _, key := range keys {
		tenants = append(tenants, key.Tenant)
		names = append(names, key.Name)
	}
	return pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[Polled], sql("poll"), tenants, names)
}

// Listed is an entry of List.
type Listed struct {
	// Name is the group ID.
	Name string
	// Phase, ProtocolType and Leader are as in state.Group.
	Phase                state.Phase
	ProtocolType, Leader string
	// Due says that the group has members, and that one of their deadlines may have passed.
	Due bool
	// Topics are those in which the group has a row.
	Topics []string
}

// List returns a tenant's groups by name, except for the hidden one.
func List(ctx context.Context, db *pg.DB, tenant uuid.UUID, hidden string, limit int) ([]Listed, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Listed], sql("list_groups"), tenant, hidden, limit)
}
