// Package node runs one broker. It takes a validated configuration, builds the components, starts them in order and
// stops them in reverse. It also runs the dev cluster: a private PostgreSQL server and several broker processes.
//
//	New -> Start: database, schema, registry, mesh, data plane, leader election, listener, report ready
//	    -> Run:   until the context is canceled or a component fails
//	    -> Stop:  resign leadership, report not ready, release waiting long polls gradually over the drain delay,
//	              close the listener, finish in-flight requests, then stop data plane, mesh, registry and database
//
// A permanent component failure exits the process with a one-line error. Transient failures, such as a temporarily
// unavailable database or a lost peer broker, do not.
package node
