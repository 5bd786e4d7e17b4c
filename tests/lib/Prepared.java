import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.math.BigDecimal;
import java.sql.*;
import java.time.*;
import java.util.*;
import org.postgresql.util.PSQLException;

/** Runs a prepared statement for each line: address, SQL, and pairs of a kind and a value. */
public class Prepared {
    public static void main(String[] unused) throws Exception {
        Map<String, Connection> connections = new HashMap<>();
        Map<String, PreparedStatement> statements = new HashMap<>();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            String[] parts = line.split("\t");
            String url = parts[0], key = url + parts[1];
            if (!connections.containsKey(url)) connections.put(url, DriverManager.getConnection(url));
            if (!statements.containsKey(key)) statements.put(key, connections.get(url).prepareStatement(parts[1]));
            try {
                System.out.println(run(statements.get(key), parts));
            } catch (PSQLException error) {
                System.out.println("error " + error.getSQLState() + " " + error.getServerErrorMessage().getMessage());
            }
        }
    }

    static List<String> run(PreparedStatement statement, String[] parts) throws SQLException {
        for (int at = 2; at < parts.length; at += 2) {
            Object value = valueOf(parts[at], parts[at + 1]);
            if (value == null) statement.setObject(at / 2, parts[at + 1], Types.OTHER);
            else statement.setObject(at / 2, value);
        }
        List<String> found = new ArrayList<>();
        if (statement.execute()) {
            ResultSet rows = statement.getResultSet();
            while (rows.next()) found.add(rows.getString(1));
        }
        return found;
    }

    /** Returns null for a value that is sent as text, with its type left to the server. */
    static Object valueOf(String kind, String text) {
        switch (kind) {
            case "int": return Long.valueOf(text);
            case "float": return Double.valueOf(text);
            case "Decimal": return new BigDecimal(text);
            case "bool": return Boolean.valueOf(text);
            case "date": return LocalDate.parse(text);
            case "UUID": return UUID.fromString(text);
            default: return null;
        }
    }
}
