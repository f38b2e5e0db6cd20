import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;

/** Uses pgjdbc as applications and BI tools do: metadata, parameters, fetchSize, a transaction. */
public class PgjdbcClient {
  public static void main(String[] args) throws SQLException {
    String url = String.format("jdbc:postgresql://%s:%s/%s?sslmode=%s", System.getenv("PGHOST"),
        System.getenv("PGPORT"), System.getenv("PGDATABASE"), System.getenv("PGSSLMODE"));
    try (Connection connection =
        DriverManager.getConnection(url, System.getenv("PGUSER"), System.getenv("PGPASSWORD"))) {
      printMetadata(connection.getMetaData());
      printRows(connection);
      changeAndRollBack(connection);
      try (Statement statement = connection.createStatement()) {
        statement.executeQuery("SELECT missing FROM orders");
      } catch (SQLException error) {
        System.out.println("error: " + error.getSQLState());
      }
    }
  }

  private static void printMetadata(DatabaseMetaData metadata) throws SQLException {
    System.out.println("product: " + metadata.getDatabaseProductName());
    try (ResultSet tables = metadata.getTables(null, "public", "%", new String[] {"TABLE", "VIEW"})) {
      while (tables.next())
        System.out.println("table: " + tables.getString("TABLE_NAME") + " " + tables.getString("TABLE_TYPE"));
    }
    try (ResultSet columns = metadata.getColumns(null, "public", "orders", "%")) {
      while (columns.next())
        System.out.println("column: " + columns.getString("COLUMN_NAME") + " " + columns.getString("TYPE_NAME")
            + " " + columns.getInt("COLUMN_SIZE") + " " + columns.getString("IS_NULLABLE"));
    }
    try (ResultSet keys = metadata.getPrimaryKeys(null, "public", "orders")) {
      while (keys.next()) System.out.println("primary key: " + keys.getString("COLUMN_NAME"));
    }
    try (ResultSet keys = metadata.getImportedKeys(null, "public", "orders")) {
      while (keys.next())
        System.out.println("foreign key: " + keys.getString("FKCOLUMN_NAME") + " "
            + keys.getString("PKTABLE_NAME") + " " + keys.getString("PKCOLUMN_NAME"));
    }
    try (ResultSet indexes = metadata.getIndexInfo(null, "public", "orders", false, false)) {
      while (indexes.next()) System.out.println("index: " + indexes.getString("INDEX_NAME"));
    }
  }

  private static void printRows(Connection connection) throws SQLException {
    String sql = "SELECT id, amount, placed, paid, note FROM orders WHERE id = ?";
    try (PreparedStatement statement = connection.prepareStatement(sql)) {
      // From the fifth execution on the statement is named and its results are binary.
      for (int id = 5; id <= 12; id++) {
        statement.setInt(1, id);
        try (ResultSet row = statement.executeQuery()) {
          row.next();
          System.out.println("row: " + row.getInt(1) + " " + row.getBigDecimal(2) + " "
              + row.getTimestamp(3) + " " + row.getBoolean(4) + " " + row.getString(5));
        }
      }
    }
    connection.setAutoCommit(false);
    try (Statement statement = connection.createStatement()) {
      statement.setFetchSize(100);
      long sum = 0;
      try (ResultSet rows = statement.executeQuery("SELECT id FROM orders ORDER BY id")) {
        while (rows.next()) sum += rows.getInt(1);
      }
      System.out.println("sum by fetchSize: " + sum);
    }
    connection.commit();
  }

  private static void changeAndRollBack(Connection connection) throws SQLException {
    try (PreparedStatement insert = connection.prepareStatement("INSERT INTO customers VALUES (?, ?)")) {
      for (int id = 41; id <= 43; id++) {
        insert.setInt(1, id);
        insert.setString(2, "customer " + id);
        insert.addBatch();
      }
      System.out.println("inserted: " + insert.executeBatch().length);
    }
    connection.rollback();
    connection.setAutoCommit(true);
    try (Statement statement = connection.createStatement();
        ResultSet rows = statement.executeQuery("SELECT count(*) FROM customers WHERE id > 40")) {
      rows.next();
      System.out.println("after the rollback: " + rows.getLong(1));
    }
  }
}
