// Package readyset tracks which partitions of a queue may have messages for one consumer group.
//
//	entry := set.Entry(partition)
//	entry.Appended(41)                 // the partition is Ready
//	entry.BeginClaim(now, false)       // no other pop is offered it
//	entry.EndClaim(readyset.Result{Outcome: readyset.Empty, Newest: 41})
//
// A [Set] is a state machine without a lock, a clock or I/O. Events and the time go in. The partitions to try
// ([Set.In]) and the time of the next retry ([Set.NextDeadline]) come out.
//
// It is an estimate, because PostgreSQL decides each claim. A partition that is offered in vain costs one empty claim.
// One that is not offered although it has messages would keep a pop waiting, so every doubt leads to an offer.
//
// # States
//
//	Idle      -> Ready     an append, a wake or a poll has found messages
//	          -> Leased    the set is loading, and the partition has a lease
//	Ready     -> Claiming  a pop takes it; Suspect ones are taken if none is Ready
//	          -> Idle      with key or message delivery, it is handed over to the group's rounds; so are Suspect ones
//	Claiming  -> Idle      it was empty, or the claim has consumed everything
//	          -> Ready     messages are left, or the claim can be repeated at once
//	          -> Leased    this claim or another consumer holds it
//	          -> Suspect   another consumer held it, which may have ended during the claim
//	          -> Delayed   its messages are not visible yet
//	          -> Blocked   it was locked, it lacks a cursor, or the claim has failed or had outdated options
//	Leased    -> Idle      the lease has ended on this broker, and nothing is left
//	          -> Ready     it has ended here with messages left, or has expired
//	          -> Suspect   it may have ended on another broker
//	          -> Stalled   the pop could not download the next message
//	Delayed, Blocked, Stalled -> Ready, at a deadline or when the cause is removed
//	Idle, Leased, Delayed -> Suspect, when a pop or a poll checks for news that may have been lost
//
// # Events during a claim
//
// A claim's result describes the database at some earlier time. An event that arrives while a partition is Claiming
// therefore leaves the state alone, but is recorded. [Entry.EndClaim] combines both.
package readyset
