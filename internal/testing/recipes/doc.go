// Package recipes holds the code that the pages in docs/program show, and tests it through deploys,
// rollbacks, restores and recoveries. All of it is in test files: a recipe's code comes first, then its tests.
// Package core, below it, tests the advice for users of the core.
package recipes
