// Uses lib/pq by database/sql, as Go programs do: parameters, prepared statements, a transaction.
package main

import (
	"database/sql"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/lib/pq"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	db, err := sql.Open("postgres", "")
	check(err)
	defer db.Close()

	var id int
	var amount string
	var placed time.Time
	var paid bool
	var note sql.NullString
	check(db.QueryRow("SELECT id, amount, placed, paid, note FROM orders WHERE id = $1", 10).
		Scan(&id, &amount, &placed, &paid, &note))
	fmt.Println("row:", id, amount, placed.Format(time.RFC3339), paid, note.Valid)

	statement, err := db.Prepare("SELECT customer FROM orders WHERE id = $1")
	check(err)
	sum := 0
	for order := 1; order <= 10; order++ {
		var customer int
		check(statement.QueryRow(order).Scan(&customer))
		sum += customer
	}
	fmt.Println("sum of ten executions:", sum)

	rows, err := db.Query("SELECT id FROM orders WHERE customer = ANY($1)", pq.Array([]int{1, 2}))
	check(err)
	count := 0
	for rows.Next() {
		count++
	}
	check(rows.Err())
	fmt.Println("rows by an array:", count)

	transaction, err := db.Begin()
	check(err)
	result, err := transaction.Exec("UPDATE orders SET note = $1 WHERE id < 3", "changed")
	check(err)
	changed, err := result.RowsAffected()
	check(err)
	fmt.Println("updated:", changed)
	check(transaction.Rollback())
	check(db.QueryRow("SELECT note FROM orders WHERE id = 1").Scan(&note))
	fmt.Println("after the rollback:", note.String)

	_, err = db.Exec("SELECT missing FROM orders")
	var refused *pq.Error
	if errors.As(err, &refused) {
		fmt.Println("error:", refused.Code)
	}
}
