package library;

import com.fasterxml.jackson.annotation.JsonProperty;
import jakarta.persistence.*;
import jakarta.validation.Valid;
import jakarta.validation.constraints.*;
import java.math.BigDecimal;
import java.time.*;
import java.util.*;

@MappedSuperclass
abstract class Stored {
    @Id @GeneratedValue(strategy = GenerationType.IDENTITY) public Long id;
    @Version @JsonProperty(access = JsonProperty.Access.READ_ONLY) public long version;
}

@Embeddable
record Address(String street, String city) {}

@Embeddable
record Line(@NotBlank String title, @NotNull @Min(1) Integer copies) {}

enum Status { OPEN, ACCEPTED, DECLINED }

@Entity
class Author extends Stored {
    @NotBlank public String name;
    @NotNull @Past public LocalDate born;
    public String biography;
}

@Entity
class Publisher extends Stored {
    @NotBlank @Column(unique = true) public String name;
    @NotNull @Pattern(regexp = "^[A-Z]{2}$") public String origin;
    @Embedded public Address address;
}

@Entity
class Book extends Stored {
    @NotBlank public String title;
    @NotNull @ManyToOne public Author author;
    @NotNull @Digits(integer = 4, fraction = 2) public BigDecimal price;
    @ElementCollection public Set<String> keywords;
}

@Entity
class Reader extends Stored {
    @NotBlank @Email @Column(unique = true) public String email;
    public boolean active;
}

@Entity
class Loan extends Stored {
    @NotNull @ManyToOne public Book book;
    @NotNull @ManyToOne public Reader borrower;
    @NotNull @Future public LocalDate due;
    @Min(0) @Max(3) public int renewals;
}

@Entity
class Purchase extends Stored {
    public String reference;
    @NotEmpty @Valid @ElementCollection public List<Line> lines;
}

@Entity
class Event extends Stored {
    @NotBlank public String title;
    @NotNull public LocalDateTime begins;
    @Positive public int seats;
}

@Entity
class Suggestion extends Stored {
    @NotBlank public String text;
    public Status status;
}

@Entity
class Branch extends Stored {
    @NotBlank public String name;
    public LocalTime opens;
}

@Entity
class Genre extends Stored {
    @NotBlank public String name;
    public String description;
}
