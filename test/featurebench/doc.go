// Command featurebench times each feature through Go, Python, TypeScript and the command line, and prints one Markdown
// table. It needs Linux.
//
//	make bench-clients
//	make bench-clients ONLY='kv|flow' ARGS='-rounds 1'
//
// ONLY is a regular expression for the names in [rows]. With -quick, each cell is measured twice, which only shows that
// the programs work.
//
// # Method
//
// All interfaces use one broker of `waggle dev`, and the default settings. Each language has an app with a worker
// process; Python's is `python -m waggle.tasks`, with its child processes. The command line sends its jobs to Go's app.
//
// In each round, a cell is one new process that makes its calls one after another, and checks the outcome of each. The
// first call is cold: it includes connecting, and whatever the SDK loads or declares at its first use. The warm figure
// is the median of the other calls of all rounds, and the cold figure the median of the first calls.
//
// A figure is bold if it is over three times the best of its kind in its row. Every call of the command line starts one
// or two processes, so it has one figure. That is compared with the best cold figure, after those starts are deducted.
//
// # Programs
//
// The folder program has one program for each language. They read WAGGLE_URL and DATABASE_URL.
//
//	PROGRAM work           runs the app's worker until SIGTERM
//	PROGRAM start          exits once the tasks are defined
//	PROGRAM ROW INPUT...   makes one call for each input, and prints its milliseconds on a line
//
// An input is a name that has not been used before. For a signal, a space and the waiting job's handle follow it.
// A wrong outcome ends the program with a status other than 0.
package main
