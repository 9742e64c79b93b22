package health_test

// The ranks and causes of problems are in their declarations, which other packages have.
import (
	_ "github.com/federator/federator/install"
	_ "github.com/federator/federator/replica"
)
