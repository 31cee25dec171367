package library;

import java.util.Map;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;

/** A library, written with Spring Boot, Spring Data JPA and springdoc. */
@SpringBootApplication
public class Library {
    public static void main(String[] arguments) {
        var application = new SpringApplication(Library.class);
        application.setDefaultProperties(Map.of(
                // By default, H2 acknowledges a commit before it writes it.
                "spring.datasource.url", "jdbc:h2:./library;WRITE_DELAY=0",
                "spring.jpa.hibernate.ddl-auto", "update"));
        application.run(arguments);
    }
}
