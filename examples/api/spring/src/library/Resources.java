package library;

import org.springframework.data.jpa.repository.JpaRepository;
import org.springframework.http.HttpStatus;
import org.springframework.web.bind.annotation.*;

interface AuthorRepository extends JpaRepository<Author, Long> {}

@RestController
@RequestMapping("/authors")
class Authors extends Conditional<Author> {}

interface PublisherRepository extends JpaRepository<Publisher, Long> {}

@RestController
@RequestMapping("/publishers")
class Publishers extends Conditional<Publisher> {}

interface BookRepository extends JpaRepository<Book, Long> {}

@RestController
@RequestMapping("/books")
class Books extends Conditional<Book> {}

interface ReaderRepository extends JpaRepository<Reader, Long> {}

@RestController
@RequestMapping("/readers")
class Readers extends Conditional<Reader> {}

interface LoanRepository extends JpaRepository<Loan, Long> {}

@RestController
@RequestMapping("/loans")
class Loans extends Conditional<Loan> {}

interface PurchaseRepository extends JpaRepository<Purchase, Long> {}

@RestController
@RequestMapping("/purchases")
class Purchases extends Conditional<Purchase> {}

interface EventRepository extends JpaRepository<Event, Long> {}

@RestController
@RequestMapping("/events")
class Events extends Conditional<Event> {}

interface SuggestionRepository extends JpaRepository<Suggestion, Long> {}

@RestController
@RequestMapping("/suggestions")
class Suggestions extends Conditional<Suggestion> {
    @Override
    HttpStatus created() {
        return HttpStatus.ACCEPTED;
    }
}

interface BranchRepository extends JpaRepository<Branch, Long> {}

@RestController
@RequestMapping("/branches")
class Branches extends Conditional<Branch> {
    @Override
    HttpStatus created() {
        return HttpStatus.SEE_OTHER;
    }
}

interface GenreRepository extends JpaRepository<Genre, Long> {}

@RestController
@RequestMapping("/genres")
class Genres extends Replacing<Genre> {}
