package health_test

// The ranks and causes of problems are in their declarations, which the replica's packages have.
import _ "github.com/federator/federator/replica"
