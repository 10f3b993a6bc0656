// Package receipt lets a client find out whether a request whose response it has lost was applied.
// docs/reference/failover.md describes the protocol.
//
// # States
//
// A client names each attempt with a random ID. The ID has at most one row, whose primary key decides every race:
//
//	           the request commits
//	(no row) -------------------------> receipt: the response, for ten minutes
//	    |      the client asks first
//	    +-----------------------------> tombstone: empty, for a week
//
// A receipt is a plain insert in the round trip of the request's commit. So it exists exactly if the writes do, also
// after a restore or a failover. A request that arrives late, or for the second time, violates the key and rolls back
// ([ErrUsed]). A tombstone's insert waits for a commit that is in progress.
//
// Requests that are refused or only read store nothing: repeating them is safe.
//
// # Storage
//
// The rows are in the key-value table under a reserved tenant, so the leader of any release deletes them when they have
// expired. Until then they count, expired or not. They are outside every tenant's quota, lists and copies, and do not
// depend on the store's switch.
//
// The row's key and an AES-GCM key are both derived from the tenant, the caller's subject and the ID. The ID is not
// stored, so only its sender can read the response, whatever the encryption settings are.
//
// # Earlier releases
//
// A broker before 0.8.0 ignores the ID. While one may have served the request, a missing receipt proves nothing.
package receipt
